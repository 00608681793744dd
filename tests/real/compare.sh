#!/bin/bash
# compare.sh BUILD [COMMIT [ARGUMENT of bats...]]: runs the table of real programs on the release
# COMMIT (default: the one before) and on the program in the directory BUILD, and prints the results beside
# those of the peers. By default it runs all rows, the long ones too. It fails if a row fails on BUILD.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=$(realpath -e -- "${1:?usage: compare.sh BUILD [COMMIT [ARGUMENT of bats...]]}")
export QFS_TESTBIN=$build/testbin
release=$("$here/../lib/release.sh" "${2:-}")
rows=("${@:3}")
[ ${#rows[@]} != 0 ] || rows=("$here")
results=$(mktemp -d)
trap 'rm -r "$results"' EXIT

run_rows() { # run_rows NAME PROGRAM
    touch "$results/$1"
    QFS_REAL_RESULTS=$results/$1 QUORUMFS=$2 "$here/../lib/alone.sh" bats --tap "${rows[@]}"
}

status=0
echo "== $release" >&2
QFS_FAILPOINTS=0 run_rows before "$release" | grep -E '^(not )?ok' >&2 || true
echo "== $build/fs/quorumfs" >&2
run_rows now "$build/fs/quorumfs" >&2 || status=$?

awk -F '\t' -v release="$("$release" --version | awk 'NR == 1 { print $2 }')" '
    function details(side, row,    fields, count, i) {
        count = split(row, fields, "\t")
        for (i = 5; i <= count; i++)
            if (fields[i] != "") print "    " side ", " fields[i]
    }
    BEGIN { format = "%-56s %-11s %-8s %s\n"; printf format, "ROW", "PEER", release, "NOW" }
    FILENAME ~ /before$/ { before[$1] = $0; verdict[$1] = $4; next }
    $2 == "none" { printf format, $1, "-", "-", $4; next }
    {
        printf format, $1, $2 " " $3, $1 in verdict ? verdict[$1] : "not run", $4
        if (verdict[$1] != $4) details(release, before[$1])
        details("now", $0)
    }' "$results/before" "$results/now"
exit $status
