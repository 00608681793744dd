#!/bin/bash
# tables.sh [--check]: renews the usage, options, settings, metrics and lists of sections in the pages of the manual.
# With --check it changes nothing, and fails if a page is out of date.
#
# It reads the source, so it needs no build. The preprocessor removes the comments and expands the
# macros. It sees no headers but those below, so it needs no flags. lint/man compares the result with
# the program's help.
set -euo pipefail
export LC_ALL=C
[[ $# = 0 || $* = --check ]] || { echo "usage: $0 [--check]" >&2 && exit 2; }
cd "$(dirname "$0")/../.."

sources=(
    fs/cmd/cli/rows.h fs/common/settings/opts.h
    fs/cmd/cli/rows_machine.c fs/cmd/cli/rows_cluster.c fs/cmd/cli/rows_files.c
    fs/common/settings/opts.c fs/cmd/cli/help.c store/state/setting.c
    fs/common/report/series.c fs/mount/control/metrics.c fs/etcd/admin/metrics.c fs/etcd/wire/route.c
)
tables=$(sed '/^#include/d' "${sources[@]}" | cc -E -P -w -x c - | awk -f fs/manual/tables.awk)

status=0
for page in fs/manual/*.md; do
    sections=$(awk -f fs/manual/sections.awk "$page")
    renewed=$(awk -f fs/manual/expand.awk - "$page" <<<"$tables"$'\n'"$sections")
    if [ "$renewed" = "$(<"$page")" ]; then
        continue
    elif [ $# = 0 ]; then
        printf '%s\n' "$renewed" >"$page"
    else
        echo "the tables in $page are out of date: run fs/manual/tables.sh" >&2
        status=1
    fi
done
exit $status
