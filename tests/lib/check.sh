#!/bin/bash
# Builds and runs a tier of the tests; CONTRIBUTING.md describes the tiers. Ends with "N passed, N failed".
#
#     check.sh quick|rest|changed|release
#
# Output, journals, JUnit XML and the logs of failed labs go to $BUILD/check/TIER/.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
umask 022 # servers and agents run as other users
trap 'exit 130' INT # pytest handles Ctrl-C, so the shell would go on
trap 'jobs -rp | xargs -r kill' EXIT

tier=${1:-} build=${BUILD:-build} python=${PYTHON:-/usr/bin/python3}
results=$build/check/$tier
cores=$(nproc)
[ "$(id -u)" -eq 0 ] || cores=0 # without root the workers would share one network, and with it their ports
labs=${LABS:-$((3 * cores))}
export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 # pytest.ini names the plugins; others may reorder tests
export FAILOVERD_LAB_LOGS=$results/labs
unset PYTHONDONTWRITEBYTECODE # or each worker of each phase compiles the tests again
unset MAKEFLAGS MFLAGS MAKELEVEL # the builds below choose their own variables, and use all cores

refuse() {
        echo "$*" >&2
        echo '0 passed, 1 failed'
        exit 1
}

note() {
        echo "$*" | tee -a "$results/notes"
}

record() { # record failed|skipped WHAT WHY
        printf '%s\t0\t0\t%s\t%s\n' "$@" >>"$results/check.tsv"
}

timed() { # timed NAME COMMAND...
        local began=$SECONDS status=0

        echo "== $tier: $1"
        "${@:2}" || status=$?
        printf '%6d  %s: %s\n' $((SECONDS - began)) "$tier" "$1" >>"$results/phases"
        return $status
}

git_here() {
        git -c safe.directory="$PWD" "$@"
}

# Sets the markers of the tier, and the options that they need.
choose_tests() {
        [[ ${SHARE:-0} == [0123456789abcdef] ]] || refuse "SHARE is \"$SHARE\". It must be one of 0 to 9 and a to f."
        case $tier in
        quick) markers=quick options=() ;;
        rest)
                # Without a history, the day chooses.
                share=${SHARE:-$({ git_here rev-parse HEAD 2>/dev/null || printf %x $((10#$(date +%j) % 16)); } | cut -c 1)}
                markers='not quick and (not long or share)' options=(--share="$share")
                ;;
        changed)
                since=$(git_here rev-parse --verify --quiet --short "${SINCE:-HEAD}^{commit}") ||
                        refuse "SINCE is \"${SINCE:-HEAD}\". It must name a commit of this repository."
                markers='(quick or changed)' options=(--since="$since")
                ;;
        release) markers='(long or not long)' options=() ;;
        *) echo "usage: $0 quick|rest|changed|release" >&2 && exit 2 ;;
        esac
}

checksum_of_sources() {
        find . \( -name .git -o -name __pycache__ -o -path './build*' -o -samefile "$build" \) -prune -o -type f -print0 |
                LC_ALL=C sort -z | xargs -0 cksum | cksum
}

# A release goes on where it was interrupted, as long as the sources are the same. Other tiers begin anew.
prepare_results() {
        local sources='' before

        mkdir -p "$results" || return
        [ "$tier" != release ] || sources=$(checksum_of_sources)
        before=$(cat "$results/sources" 2>/dev/null)
        if [[ -n $before && ($before == "$sources" || ${RESUME:-0} != 0) ]]; then
                rm -f "$results"/{check.tsv,complete,notes} || return
                note "This run was resumed. To begin anew, remove $results."
                [ "$before" = "$sources" ] || note 'Some tests have passed with other sources, and have not run again.'
                [ "$before" = "$sources" ] || sources=mixed
        else
                rm -rf "$results" && mkdir "$results" || return
        fi
        echo "$sources" >"$results/sources"
}

# Warnings are errors. A failed build ends the run, because nothing after it would mean anything.
compile() { # compile FOLDER MAKE-ARGUMENT...
        # Root's clones share their objects, so these must not name the clone.
        # shellcheck disable=SC2016 # the shell of a recipe expands it
        [ "$cores" -eq 0 ] || local -x PATH=/usr/lib/ccache:$PATH CCACHE_DIR=/var/cache/failoverd-tests/objects \
                CPPFLAGS=${CPPFLAGS:-}' -fdebug-prefix-map="$$PWD"=.'

        make --no-print-directory -j "$(nproc)" WERROR=1 BUILD="$1" "${@:2}" >"$results/build.txt" 2>&1 && return
        grep -vE '^  (CC|LD) ' "$results/build.txt"
        record failed "the build in $1" "see $results/build.txt"
        return 1
}

# One build serves for clang's warnings, the sanitizers and the fuzzers' corpora.
compile_sanitized() {
        if command -v clang >/dev/null; then
                compile "$build/sanitized" SAN=1 CC=clang everything fuzz-programs
        else
                record skipped 'the build with clang' 'it is not installed'
                compile "$build/sanitized" SAN=1 everything
        fi
}

# Tests would build these too, but many times slower among the labs. They report it if one cannot be built.
compile_earlier_commits() {
        for commit in $(grep -rhsoP --include='*.py' '(build_of\(|OLDEST_MEMBER = )"\K\w+' tests/e2e); do
                tests/lib/commit.sh "$commit" &>/dev/null || true
        done
}

compile_floor() { # likewise
        tests/lib/floor.sh BUILD="$(realpath "$build")/floor" all &>/dev/null || true
}

compile_all() {
        timed build compile "$build" everything || return
        [ "$tier" != quick ] || return 0
        timed packages tests/lib/deps.sh all || return
        make emulators &>"$results/emulators.txt" & # their tests are skipped if this fails
        timed 'sanitized build' compile_sanitized || return
        ! command -v dh >/dev/null || timed package compile "$build/package" WERROR= OBJECTS="$build" deb || return
        timed 'earlier commits' compile_earlier_commits
        timed 'oldest libraries' compile_floor
        wait
}

# A relative path also holds on another Debian, which has this repository in another place.
journal_of() {
        realpath -m --relative-base=. "$results/$1.tsv"
}

# Runs pytest, or a make target that does. Failed tests are in the journal; any other failure is added to the results.
run_pytest() { # run_pytest NAME COMMAND...
        local journal=$results/$1.tsv log=$results/$1.log status

        "${@:2}" </dev/null 2>&1 | tee -i "$log"
        status=${PIPESTATUS[0]}
        # 1 means failed tests. 5 means that none ran, which only a whole tier must not do. make turns both into 2.
        [[ $2 == make && $status == 2 ]] && status=$(sed -n 's/^make: .* Error \([0-9]*\)$/\1/p' "$log" | head -n 1)
        if ! grep -qE '^[0-9]+ passed, [0-9]+ failed$' "$log" || [[ $status != [015] ]] ||
                { [ "$status" = 1 ] && ! grep -q ^failed "$journal"; }; then
                record failed "the phase $1" "it has ended early, see $log"
        fi
}

phase() { # phase NAME WORKERS MARKERS [WRAPPER...]
        FAILOVERD_TEST_ALL_BUILT=1 timed "$1" run_pytest "$1" "${@:4}" "$python" -m pytest -q --build="$build" -n "$2" \
                "${options[@]}" -m "$markers and $3" --junitxml="$results/$1.xml" --journal="$(journal_of "$1")"
}

# The tests that depend on a server's version, with the versions that the other phases do not use; and another processor.
other_versions() {
        while read -r name target; do
                # shellcheck disable=SC2086 # a target and its variables
                ONLY="-q -n $labs --timeout 1800 --journal=$(journal_of "$name")" timed "$name" run_pytest "$name" \
                        make --no-print-directory BUILD="$build" $target
        done <<-END
		mariadb-11 e2e-mariadb-11 TESTS=per_version
		mariadb-11-settings mariadb-11-settings
		mysql-debian e2e-mysql-debian TESTS=per_version
		mysql-8.0 e2e-agent-mysql-versions MYSQL_VERSIONS=8.0 TESTS=per_version
		mysql-8.4 e2e-agent-mysql-versions MYSQL_VERSIONS=8.4 TESTS=per_version
		postgres-13 e2e-agent-versions VERSIONS=13 TESTS=per_version
		postgres-17 e2e-agent-versions VERSIONS=17 TESTS=per_version
		postgres-18 e2e-agent-versions VERSIONS=18 TESTS=per_version
		etcd-newest e2e-etcd-newest TESTS=per_version
		debian-13 debian-13
		confinement confinement
		arm64 unit-arm64
	END
}

run_tests() {
        # These only compute, and get the CPU time that the other phases leave.
        phase busy "$cores" busy env --default-signal=INT chrt --idle 0 prlimit --cpu=1800 >"$results/busy.txt" &
        phase timing 0 timing # first, because it leaves the busy tests a whole core
        phase labs "$labs" 'not busy and not unit and not timing'
        phase units "$((cores ? cores + 1 : 0))" 'unit and not timing' # some wait for timers
        [ "$tier" != release ] || other_versions
        timed 'waiting for busy' wait
        cat "$results/busy.txt" && rm "$results/busy.txt"
}

choose_tests
prepare_results 2>/dev/null ||
        refuse "Cannot replace $results. Run this as the owner of $build, or choose another folder with BUILD=."
[ "$cores" -ne 0 ] || note 'Not root: all tests of clusters are skipped.'
[ "$tier" != rest ] || note "Share $share of the long tests is included. \"make check-all SHARE=$share\" repeats this run."
[ "$tier" != changed ] || note "The suites of what has changed since $since are included."
compile_all && run_tests && touch "$results/complete"
tests/lib/sum.sh "$results"
