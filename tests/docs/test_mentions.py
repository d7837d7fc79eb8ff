"""Every command and option that a message, a page or the sample configuration mentions exists.

What exists is what the programs' --help lists. Two rules apply:

- A command line that begins with failoverctl or failoverd has only that program's commands and options. A command
  of a group is spelled with its group.
- An option that is mentioned without its program is one of ours, or is listed in FOREIGN."""

import collections
import pathlib
import re
import subprocess

import pytest

pytestmark = pytest.mark.quick

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES = ["%s/**/*.[ch]" % folder for folder in ("actions", "conf", "daemon", "election", "netlink", "system")]
PAGES = ["README.md", "docs/**/*.md"]
PLAIN = ["conf/failoverd.conf", "docs/examples/*.conf", "packaging/failoverd.catalog"]
TROFF = ["packaging/manual/*.[158].in"]

# Options of other programs: systemctl, useradd, the simulator, and the command in an example of "lock".
FOREIGN = {"--now", "--no-block", "--system", "--seconds", "--full",
           "--load", "--follow-symlinks",  # augenrules and sed
           "--check", "--link", "--stop",  # pg_upgrade and pg_dropcluster
           # pgBackRest
           "--lock-path", "--log-level-file", "--no-config", "--no-online", "--pg1-path", "--repo1-path", "--stanza",
           # etcd and etcdctl
           "--auto-compaction-retention", "--client-cert-auth", "--max-request-bytes", "--prefix",
           "--quota-backend-bytes"}

# Where nothing marks code, as in a message, these may follow "failoverctl" without being meant as a command.
PROSE = {"itself", "on", "shows"}

# Allowed on one page: the command that its reader adds, and the options of Ansible.
EXCEPTIONS = {"docs/design/extending.md": {"leader"},
              "docs/operate/ansible.md": {"--check", "--diff", "--limit"}}

OPTION = re.compile(r"(?<![\w-])--[a-z][a-z0-9-]*[a-z0-9]")
PROGRAM = re.compile(r"(?<!-u )(?:^|(?<=[\s\"'(`])|(?<=bin/)|(?<=build/))(failoverctl|failoverd) +(?=([^\n]*))", re.M)
END_OF_COMMAND = re.compile(r"[;,.:](?:\s|$)|[\"'`()#]|\s(?:\||&&|--|and|or|then)(?:\s|$)")
C_TOKEN = re.compile(r"""/\*.*?\*/|//[^\n]*|'(?:\\.|[^\\'])*'|((?:"(?:\\.|[^\\"])*"\s*)+)""", re.S)

Command = collections.namedtuple("Command", "options subcommands")


def options_in(help_text):
    """Maps each option to whether it takes a value."""
    found = {}
    for short, name, value in re.findall(r"^  (?:(-\w), |    )(--[\w-]+)( [A-Z]| \w+\|)?", help_text, re.M):
        found.update(dict.fromkeys(filter(None, (short, name)), bool(value)))
    for short, name in re.findall(r"^ +(?=--.*?or (-\w):)(--[\w-]+)", help_text, re.M):
        found[short] = found[name]
    return found


class Interface:
    """The commands and options of the programs in a build."""

    def __init__(self, build):
        def help_of(program, *words):
            return subprocess.run([build + "/" + program, *words, "--help"], capture_output=True, text=True,
                                  check=True).stdout

        overview = help_of("failoverctl")
        self.daemon, self.common = options_in(help_of("failoverd")), options_in(overview)
        self.daemon["--guard"], self.common["--endpoints"] = False, True  # --help omits this mode and this synonym
        self.commands = {}
        self.helps = {"": overview}
        names = re.findall(r"^  ([a-z][\w-]*)  ", overview, re.M)
        for name in names:  # a group appends its commands
            text = self.helps[name] = help_of("failoverctl", *name.split())
            inner = re.findall(r"^  %s ([a-z-]+)  " % name, text, re.M)
            names += [name + " " + word for word in inner]
            choices = re.match(r"usage: failoverctl %s ([a-z]+(?:\|[a-z]+)+)" % name, text)
            self.commands[name] = Command({**self.common, **options_in(text)},
                                          inner + (choices[1].split("|") if choices else []))
        self.grouped = {name.split()[1]: name for name in names if " " in name}
        self.options = set(self.daemon).union(*(command.options for command in self.commands.values()))

    def unknown_to_failoverd(self, words):
        is_command_line = words and words[0].startswith("-")
        return [o for o in OPTION.findall(" ".join(words)) if o not in self.daemon] if is_command_line else []

    def unknown_to_failoverctl(self, words):
        while words and words[0].split("=")[0] in self.common:
            words = words[2 if self.common.get(words[0]) else 1:]
        if not words or not re.fullmatch(r"(--)?[a-z][a-z-]*", words[0]):
            return []
        if " ".join(words[:2]) in self.commands:
            words = [" ".join(words[:2]), *words[2:]]
        command = self.commands.get(words[0])
        if not command:
            return words[:1]
        unknown = [o for o in OPTION.findall(" ".join(words)) if o not in command.options]
        if command.subcommands and len(words) > 1 and re.fullmatch(r"[a-z][a-z|-]*", words[1]):
            unknown += [word for word in words[1].split("|") if word not in command.subcommands]
        return unknown

    def mistakes(self, text, is_code):
        """The words in @text that should name a command or an option, and do not."""
        found = []
        for program, rest in PROGRAM.findall(text):
            words = END_OF_COMMAND.split(rest)[0].split()
            judge = self.unknown_to_failoverd if program == "failoverd" else self.unknown_to_failoverctl
            found += [word for word in judge(words) if is_code or word not in PROSE]
        first, _, rest = text.partition(" ")
        first = self.grouped.get(first, first)
        if is_code and first in self.commands and OPTION.search(rest):
            found += self.unknown_to_failoverctl(END_OF_COMMAND.split(first + " " + rest)[0].split())
        elif not is_code or text.startswith("--"):
            found += [option for option in OPTION.findall(text) if option not in self.options | FOREIGN]
        return sorted(set(found))


# Each of these yields the parts of a file as (text, whether it is code).

def messages(source):
    """Strings without a blank, and those like --name=value, are arguments of other programs and are left out."""
    for run in filter(None, C_TOKEN.findall(source)):
        text = "".join(re.findall(r'"((?:\\.|[^\\"])*)"', run)).replace("\\n", "\n").replace('\\"', '"')
        if " " in text and not re.match(r"--[\w-]+=", text):
            yield text, False


def markdown(page):
    parts = re.split(r"(^ *```.*?^ *```|(?<=\n\n)(?: {4}[^\n]*\n+)+)", page, flags=re.M | re.S)
    for block in parts[1::2]:
        for line in block.replace("\\\n", " ").splitlines():
            is_typed = re.match(r"\s*(\S*[$#] )?(sudo )?(\S*/)?failoverctl ", line)
            if is_typed or PROGRAM.search(line):
                yield line.strip(), bool(is_typed)
    for prose in parts[::2]:
        for i, text in enumerate(re.sub(r"\]\([^)]*\)", "]", prose).split("`")):
            if i % 2 == 1:
                yield " ".join(text.replace("\\|", "|").split()), True
            else:  # outside of backticks, "failoverctl" is the subject of a sentence
                yield " ".join(OPTION.findall(text)), False


def plain(text):
    yield text, False


def troff(page):
    yield re.sub(r"\\f[BIRP]", "", page).replace("\\-", "-"), False


@pytest.fixture(scope="module")
def interface(build):
    return Interface(build)


@pytest.mark.parametrize("patterns, parts_of", [(SOURCES, messages), (PAGES, markdown), (PLAIN, plain), (TROFF, troff)],
                         ids=["messages", "pages", "samples", "manual-pages"])
def test_what_is_mentioned_exists(interface, patterns, parts_of):
    problems = []
    for pattern in patterns:
        paths = sorted(ROOT.glob(pattern))
        assert paths, "no file matches " + pattern
        for path in paths:
            name = str(path.relative_to(ROOT))
            problems += ["%s: %s in %r" % (name, word, text[max(0, text.find(word) - 50):][:100])
                         for text, is_code in parts_of(path.read_text(encoding="utf-8"))
                         for word in interface.mistakes(text, is_code) if word not in EXCEPTIONS.get(name, ())]
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize("parts_of, text, wanted", [
    (messages, 'fail("bootstrap with --adopt-"\n "restart");', ["--adopt-restart"]),
    (messages, 'fail("run \\"failoverctl rejoin %s\\"");', ["rejoin"]),
    (markdown, "Run `failoverctl -c FILE member\nevict db1`.", ["evict"]),
    (markdown, "Run `pause orders --to db2`.", ["--to"]),
    (markdown, "Run:\n\n    $ sudo failoverctl switchover orders --adopt\n", ["--adopt"]),
    (markdown, "Run `failoverctl -o json switchover orders --to db2 --timeout 5s`.", []),
    (markdown, "Run `failoverctl keygen`, `failoverctl kv members`.", ["keygen", "members"]),
    (markdown, "Run `failoverctl auth token passwd`, `failoverctl kv get /a --ttl 5`.", ["passwd", "--ttl"]),
    (plain, "# See failoverd --initdb.", ["--initdb"]),
    (troff, r"\fBfailoverd \-\-init\-db\fR", ["--init-db"]),
])
def test_mistakes_are_found(interface, parts_of, text, wanted):
    assert [word for part in parts_of(text) for word in interface.mistakes(*part)] == wanted


def test_each_help_fits_80_columns_and_has_a_valid_example(interface):
    assert {"status", "kv get", "gossip keys", "auth token"} < set(interface.helps)
    for name, text in interface.helps.items():
        assert [line for line in text.splitlines() if len(line) > 80] == []
        if name not in ("", "help", "version", "kv", "gossip"):
            example = re.search(r"^Example:\n  (failoverctl %s\b.*)" % name, text, re.M)
            assert example and interface.mistakes(example[1], True) == [], name
