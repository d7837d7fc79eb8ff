#!/bin/bash
# Adds up the results that check.sh has left in these folders. Ends with "N passed, N failed".
#
#     sum.sh FOLDER...
set -uo pipefail
export LC_ALL=C

journals() {
        for folder; do
                cat "$folder"/*.tsv || true
                [ -e "$folder/complete" ] || printf 'failed\t0\t0\t%s\tthe run has not reached its end\n' "$folder"
        done 2>/dev/null
}

echo '== seconds of each phase'
for folder; do cat "$folder/phases"; done 2>/dev/null

echo '== the most expensive files: CPU seconds, seconds, tests'
journals "$@" | awk -F '\t' '
        { sub(/::.*/, "", $4); seconds[$4] += $2; cpu[$4] += $3; n[$4]++ }
        END { for (file in n) printf "%6d %6d %5d  %s\n", cpu[file], seconds[file], n[file], file }' | sort -rn | sed 20q

echo '== summary'
for folder; do cat "$folder/notes"; done 2>/dev/null
journals "$@" | sort -s -r -k 1,1 | awk -F '\t' '
        { n[$1]++ }
        $1 != "passed" { print substr(toupper($1) " " $4 " - " $5, 1, 240) }
        END {
                if (n["skipped"]) print n["skipped"] " skipped"
                print n["passed"] + 0 " passed, " n["failed"] + 0 " failed"
                exit n["failed"] || !n["passed"]
        }'
