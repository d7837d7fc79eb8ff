"""failoverd with the oldest compiler, headers and libraries that it is meant for. tests/lib/floor.sh names them."""

import glob
import os
import platform
import re
import subprocess
import sys

import pytest

from expect import run
from package.deb import BUILD_LIMIT, ROOT, plain_environment

pytestmark = [pytest.mark.timeout(BUILD_LIMIT), pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
              pytest.mark.skipif(platform.machine() != "x86_64", reason="the old libraries are for amd64")]


def make(*words):
    done = subprocess.run(["tests/lib/floor.sh", *words], cwd=ROOT, env=plain_environment(), stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode == 77:
        pytest.skip(done.stdout.strip())
    return done


@pytest.fixture(scope="module")
def floor(build):
    folder = os.path.realpath(build) + "/floor"
    done = make("BUILD=" + folder, "all", folder + "/e2e/writer")
    assert done.returncode == 0, done.stdout
    return folder


def test_programs_compile_and_load_only_the_old_libraries(floor):
    programs = [path for path in glob.glob(floor + "/failover*") if not path.endswith(".so")]
    assert len(programs) >= 6
    for program in programs:
        loaded = re.findall(r"=> (\S+)", run(program, env={"LD_TRACE_LOADED_OBJECTS": "1"}))
        assert loaded and [path for path in loaded if "/sysroot/" not in path] == []


@pytest.mark.parametrize("header, old, new", [
    ("curl/curl.h", "curl_multi_poll", "curl_easy_header"),
    ("curl/curl.h", "CURLOPT_AWS_SIGV4", "CURLOPT_CAINFO_BLOB"),
    ("jansson.h", "json_object_get", "json_object_getn"),
    ("sys/epoll.h", "epoll_pwait", "epoll_pwait2"),
    ("linux/if_addr.h", "IFA_FLAGS", "IFA_PROTO")])
def test_newer_name_does_not_compile(tmp_path, header, old, new):
    for name in old, new:
        (tmp_path / (name + ".c")).write_text("#include <%s>\nint main(void) { (void)%s; }\n" % (header, name))
        done = make("BUILD=%s" % tmp_path, "VPATH=%s" % tmp_path, "%s/%s.o" % (tmp_path, name))
        assert (done.returncode != 0, "undeclared" in done.stdout) == (name == new, name == new), done.stdout


@pytest.mark.long
@pytest.mark.timing
@pytest.mark.needs("postgresql-common")
def test_demo_passes(floor):
    said = run(sys.executable, "tests/harness/init.py", sys.executable, "tests/e2e/demo.py", "--build", floor,
               cwd=ROOT, env=plain_environment(), timeout=600)
    assert "all as promised" in said


@pytest.mark.parametrize("path, selection", [
    ("cloud/test_agent.py", "lookup_that_hangs or before_it_leaves"),
    pytest.param("cloud/test_agent.py", "(hetzner or digitalocean or azure) and not timing", marks=pytest.mark.long),
    pytest.param("e2e/etcd/test_setup.py", "not timing and not long", marks=pytest.mark.long)],
    ids=["replacements", "clouds", "etcd"])
def test_old_libcurl_behaves_the_same(floor, path, selection):
    said = run(sys.executable, "-m", "pytest", "-q", "-rsfE", "--build", floor, "tests/" + path, "-k", selection,
               cwd=ROOT, env={**plain_environment(), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}, timeout=BUILD_LIMIT)
    if not re.search(r"\b[1-9]\d* passed", said):
        pytest.skip(said[-300:])
