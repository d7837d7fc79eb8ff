#!/bin/bash
# Runs a tier of the tests, or adds up the results of tiers that have run. Both end with "N passed, N failed".
#
#     check.sh run quick|rest
#     check.sh sum TIER...
#
# Output, JUnit XML and the logs of failed labs go to $BUILD/check/TIER/.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
umask 022 # servers and agents run as other users
trap 'exit 130' INT # pytest handles Ctrl-C, so the shell would go on

build=${BUILD:-build}
cores=$(nproc)
export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 # pytest.ini names the plugins; others may reorder tests
unset PYTHONDONTWRITEBYTECODE # or each worker of each phase compiles the tests again
unset MAKEFLAGS MFLAGS MAKELEVEL # the builds below choose their own variables, and use all cores

# Warnings are errors. A failed build ends the run, because nothing after it would mean anything.
compile() { # compile FOLDER MAKE-ARGUMENT...
        echo "building $*"
        make --no-print-directory WERROR=1 BUILD="$1" "${@:2}" >"$results/build.txt" 2>&1 && return
        grep -vE '^  (CC|LD) ' "$results/build.txt"
        printf 'FAILED the build in %s\n0 passed, 1 failed\n' "$1" >"$results/build.log"
        return 1
}

compile_quick() {
        compile "$build" everything
}

compile_rest() {
        compile_quick && compile "$build/sanitized" SAN=1 everything || return
        # The tests that need the package would build it too, but many times slower among the labs.
        if command -v dh >/dev/null; then
                compile "$build" WERROR= deb || return
        fi
        # So would the tests of upgrades with earlier commits. They report it if one cannot be built.
        for fixture in tests/fixtures/*/answers.json; do
                tests/lib/commit.sh "$(basename "${fixture%/*}")" &>/dev/null
        done
        if ! command -v clang >/dev/null; then
                echo 'SKIPPED the build with clang: it is not installed' >"$results/build.log"
                return 0
        fi
        # Only clang's warnings are of interest, and those do not depend on optimization.
        compile "$build/clang" CC=clang CFLAGS=-O0 everything && compile "$build" fuzzers
}

# Clang's analyzer takes minutes, and gets the CPU time that apt, builds, labs and timing tests leave. Its test
# skips the files that passed.
analyze_meanwhile() {
        chrt --idle 0 "${PYTHON:-/usr/bin/python3}" tests/lint/checkers.py analyzer &>/dev/null &
        trap 'jobs -rp | xargs -r kill' EXIT
}

phase() { # phase NAME WORKERS MARKERS
        echo "== $tier: $1"
        FAILOVERD_TEST_ALL_BUILT=1 FAILOVERD_LAB_LOGS=$results/labs \
                "${PYTHON:-/usr/bin/python3}" -m pytest -q --build="$build" -n "$2" \
                -m "$markers and $3" --junitxml="$results/$1.xml" --durations 5 </dev/null 2>&1 | tee -i "$results/$1.log"
        # 1 means failed tests, which are counted already. 5 means that none ran, which only a whole tier must not do.
        [[ ${PIPESTATUS[0]} == [015] ]] && tail -n 1 "$results/$1.log" | grep -qE '^[0-9]+ passed, [0-9]+ failed$' ||
                printf 'FAILED pytest itself, in %s\n0 passed, 1 failed\n' "$1" >>"$results/$1.log"
}

run() {
        tier=$1 results=$build/check/$1
        case $tier in
        quick) markers=quick ;;
        rest) markers='not quick and not long' ;;
        esac
        if ! { rm -rf "$results" && mkdir -p "$results"; } 2>/dev/null; then
                echo "Cannot replace $results. Run this as the owner of $build, or choose another folder with BUILD=." >&2
                echo '0 passed, 1 failed'
                exit 1
        fi
        [ "$(id -u)" -eq 0 ] || echo 'Not root: all tests of clusters will be skipped.'
        if [ "$tier" = rest ]; then
                analyze_meanwhile # first, because apt uses only one core
                tests/lib/deps.sh all || exit 1
        fi
        "compile_$tier" || return

        # Without root the workers would share one network, and with it their ports.
        [ "$(id -u)" -eq 0 ] || cores=0
        phase labs "${LABS:-$((3 * cores))}" 'not busy and not timing' # labs mostly wait
        phase timing 0 timing
        wait
        phase busy "$((cores ? cores + 1 : 0))" busy # some unit tests wait for timers
}

sum() {
        echo "== summary"
        for tier; do cat "$build/check/$tier"/*.log || echo '0 passed, 1 failed'; done | awk '
                /^(SKIPPED|FAILED|ERROR) (tests|pytest|the build)/ { print substr($0, 1, 240); skipped += /^SKIPPED/ }
                /^[0-9]+ passed, [0-9]+ failed$/ { passed += $1; failed += $3 }
                END {
                        if (skipped) print skipped " skipped"
                        print passed + 0 " passed, " failed + 0 " failed"
                        exit failed || !passed
                }'
}

case "$*" in
"run quick" | "run rest") run "$2" ;&
sum\ *) sum "${@:2}" ;;
*) echo "usage: $0 run quick|rest, or $0 sum TIER..." >&2 && exit 2 ;;
esac
