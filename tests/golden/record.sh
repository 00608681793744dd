#!/bin/bash
# record.sh COMMIT LEVEL: makes the golden logs of a level, tests/golden/level-LEVEL, with the model checks of the release whose highest level it is.
# They never change once that release is out: they say what each entry means for ever.
set -euo pipefail
commit=$1 level=$2
here=$(cd "$(dirname "$0")" && pwd)
out=$here/level-$level
[ ! -e "$out" ] || { echo "$out is there already, and golden logs do not change" >&2; exit 1; }
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
checks=(check_model check_locks check_leases check_members)
commands=(3000 5000 5000 5000)
if ((level >= 4)); then checks+=(check_keys) commands+=(3000); fi
if ((level >= 5)); then checks+=(check_fleet) commands+=(5000); fi
if ((level >= 8)); then checks+=(check_kept) commands+=(3000); fi
if ((level >= 9)); then checks+=(check_wipes) commands+=(3000); fi

mkdir "$tmp/source"
(cd "$here/../.." && git archive "$commit") | tar x -C "$tmp/source"
cat >>"$tmp/source/tests/model/CMakeLists.txt" <<END
foreach(check ${checks[*]})
    target_sources(\${check} PRIVATE $here/record.c)
    target_include_directories(\${check} PRIVATE $here)
    target_link_options(\${check} PRIVATE -Wl,--wrap=store_apply)
endforeach()
END
cmake -S "$tmp/source" -B "$tmp/build" -G Ninja -DCMAKE_BUILD_TYPE=Release -DQFS_TESTS=ON >"$tmp/log"
cmake --build "$tmp/build" --target "${checks[@]}" >>"$tmp/log" || { tail "$tmp/log" >&2; exit 1; }
mkdir "$out"
for i in "${!checks[@]}"; do
    GOLDEN_RECORD=$tmp/log-$i "$tmp/build/tests/model/${checks[i]}" "${commands[i]}" "$((i + 1))"
    log=${checks[i]#check_}.gz
    gzip -9nc "$tmp/log-$i" >"$out/$log"
    for earlier in "$here"/level-*/"$log"; do # what is in one of them already
        [ "$earlier" = "$out/$log" ] || ! cmp -s "$earlier" "$out/$log" || rm -f "$out/$log"
    done
done
