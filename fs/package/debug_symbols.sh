#!/bin/bash
# debug_symbols.sh PROGRAM FOLDER: copies the program's debug symbols into FOLDER, under its build id.
# gdb finds them for the stripped program if FOLDER is /usr/lib/debug. OBJCOPY names a cross tool.
set -euo pipefail
export LC_ALL=C
program=$1 folder=$2

id=$(readelf -n "$program" | sed -n 's/.*Build ID: //p')
if [[ -z $id || $(readelf -SW "$program") != *.debug_line* ]]; then
    echo "debug_symbols.sh: \"$program\" lacks a build id or line numbers: build it with -g" >&2
    exit 1
fi
mkdir -p "$folder/.build-id/${id:0:2}"
"${OBJCOPY:-objcopy}" --only-keep-debug "$program" "$folder/.build-id/${id:0:2}/${id:2}.debug"
