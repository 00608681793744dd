#!/bin/bash
# guided.sh PROGRAM: runs a libFuzzer program for a minute, from its seeds. An input that fails is
# kept in the working directory, and its name is printed.
set -eu
QFS_CORPUS=$(mktemp -d)
export QFS_CORPUS
trap 'rm -rf "$QFS_CORPUS"' EXIT
"$1" -seed="${QFS_SEED:-1}" -max_total_time=60 -max_len=4096 -rss_limit_mb=2048 -verbosity=0 \
    -print_final_stats=1 -artifact_prefix="$PWD/" "$QFS_CORPUS"
