"""reference.py BUILD: writes the generated parts of docs/reference/ from the tables of the programs in BUILD.

A page is written by hand down to the line BEGIN. Below it, the text between a line NOTE and the next heading is kept,
and all else is replaced."""

import json
import pathlib
import re
import subprocess
import sys
import textwrap
from typing import Any, Iterable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
BEGIN = '<!-- "make docs" writes the rest, except from each "Note" to the next heading. -->\n'
NOTE = "<!--Note-->\n"
SHARED_MIN = 3  # an option of so many commands is explained only once

Row = dict[str, Any]
Sections = Iterator[list[str]]  # each is a heading and its paragraphs


def wrap(text: str, indent: str = "") -> str:
    return textwrap.fill(text, 120, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)


def table(header: str, rows: Iterable[Iterable[str]]) -> str:
    lines = ["| %s |" % " | ".join(cell.replace("|", "\\|") for cell in row) for row in [header.split(", "), *rows]]
    return "\n".join([lines[0], "|---" * len(header.split(", ")) + "|", *lines[1:]])


def marked(text: str) -> str:
    """Text for a terminal as Markdown: quotations, options, variables and names with an underscore become code."""
    return re.sub(r'"([^"]+)"|((?<![\w-])(?:-o json|--?[a-zA-Z][a-z-]*)|\$\w+|\w+_\w+(?:\.conf)?|\*)',
                  lambda match: "`%s`" % (match[1] or match[2]), text)


def sentence(text: str) -> str:
    return marked(text[0].upper() + text[1:] + ".")


def configuration(tables: Row) -> Sections:
    yield ["## Blocks"]
    for block in tables["blocks"]:
        place = "Inside a %s block. " % block["parent"] if block["parent"] else ""
        yield ["### " + block["name"] + (' "NAME"' if block["is_titled"] else ""), wrap(place + block["meaning"]),
               table("option, value, default, change, meaning",
                     (["`%s`" % key, *cells] for key, *cells in block["options"]))]


def spelling(option: Row) -> str:
    letter = "`-%c`, " % option["letter"] if option["letter"] else ""
    return letter + "`--%s`" % " ".join(filter(None, [option["name"], option["value"]]))


def detail(line: str) -> str:
    term, _, text = line.rpartition("\t")
    return wrap("- `%s`: %s" % (term, marked(text)), "    ") if term else wrap(marked(text))


def command_section(command: Row, options: list[Row], shared: list[Row]) -> list[str]:
    own = [option for option in options if option["bit"] & command["options"]]
    common = ["[--%s]" % " ".join(filter(None, [o["name"], o["value"]])) for o in own
              if o in shared and "--%s " % o["name"] not in command["arguments"]]
    usage = " ".join([command["name"], *common, *command["arguments"].split()])
    details = "\n\n".join(map(detail, (command["details"] or "").splitlines()))
    return ["### " + command["name"], wrap("`%s`: %s." % (usage, marked(command["meaning"]))),
            re.sub(r"^((?:- |    ).*\n)\n(?=- )", r"\1", details, flags=re.M),
            "\n".join(wrap("- %s: %s" % (spelling(o), marked(o["meaning"])), "    ") for o in own if o not in shared)]


def commands(tables: Row) -> Sections:
    options = tables["options"]
    masks = [command["options"] for chapter in tables["chapters"] for command in chapter["commands"]]
    shared = [option for option in options if sum(option["bit"] & mask != 0 for mask in masks) >= SHARED_MIN]
    for heading, chosen in (("## Options", [option for option in options if not option["bit"]]),
                            ("## Options of several commands", shared)):
        yield [heading, table("option, meaning", ([spelling(option), marked(option["meaning"])] for option in chosen))]
    for chapter in tables["chapters"]:
        yield ["## " + chapter["title"]]
        for command in chapter["commands"]:
            yield command_section(command, options, shared)


def problems(tables: Row) -> Sections:
    for code, severity, on_master, meaning, advice in sorted(tables["problems"]):
        severity += "; %s on the master" % on_master if on_master != severity else ""
        yield ["## `%s`" % code, wrap("**%s** %s %s" % (sentence(severity), marked(meaning), sentence(advice)))]


def alerts() -> Iterator[list[str]]:
    for rule in (ROOT / "packaging/monitoring/prometheus-alerts.yml").read_text(encoding="utf-8").split("- alert:")[1:]:
        fields = dict(re.findall(r"^ +(for|labels|summary): (.*)", rule, re.M))
        summary = re.sub(r"{{ \$labels\.(\w+) }}", lambda match: match[1].upper(), json.loads(fields["summary"]))
        yield ["`%s`" % rule.split()[0], re.findall(r"severity: (\w+)", fields["labels"])[0],
               fields.get("for", "at once"), summary]


def metrics(tables: Row) -> Sections:
    for scope in dict.fromkeys(scope for scope, _, _ in tables["metrics"]):
        yield ["## " + scope, table("metric, meaning", (["`%s`" % name, marked(text)]
                                                        for its, name, text in tables["metrics"] if its == scope))]
    yield ["## Alerts", table("alert, severity, fires after, summary", alerts())]


def rewritten(page: str, sections: Sections) -> str:
    head, begin, rest = page.partition(BEGIN)
    if not begin:
        raise ValueError("this line is missing: " + BEGIN.strip())
    parts = re.split(r"^(##+ .*)\n", rest, flags=re.M)
    notes = {heading: text[text.index(NOTE):].rstrip()
             for heading, text in zip(parts[1::2], parts[2::2]) if NOTE in text}
    paragraphs = [text for section in sections for text in [*section, notes.pop(section[0], "")] if text]
    if notes:
        raise ValueError("these headings are gone, so move or delete their notes: " + ", ".join(notes))
    return head + BEGIN + "\n" + "\n\n".join(paragraphs) + "\n"


def pages(build: str) -> Iterator[tuple[pathlib.Path, str]]:
    """Each page, and the text that it should have."""
    tables = json.loads(subprocess.check_output([build + "/write-manual"], input=b"@tables@"))
    for sections in (configuration, commands, problems, metrics):
        path = ROOT / "docs/reference" / (sections.__name__ + ".md")
        try:
            yield path, rewritten(path.read_text(encoding="utf-8"), sections(tables))
        except ValueError as error:
            sys.exit("%s: %s" % (path, error))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    for target, content in pages(sys.argv[1]):
        target.write_text(content, encoding="utf-8")
