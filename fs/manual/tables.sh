#!/bin/bash
# tables.sh OUTPUT COMPILER FILE...: writes the tables of these C files as Markdown, for expand.awk.
#
# It reads the source instead of asking the program, because a cross build cannot run that. The
# preprocessor removes the comments and expands the macros. It sees no headers but the given ones,
# so it needs no flags. lint/man compares the result with the program's help.
set -euo pipefail
export LC_ALL=C
output=$1
read -ra compiler <<<"$2"

sed '/^#include/d' "${@:3}" | "${compiler[@]}" -E -P -w -x c - |
    awk -f "$(dirname "$0")/tables.awk" >"$output.new"
mv "$output.new" "$output"
