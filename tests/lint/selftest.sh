#!/bin/bash
# selftest.sh: the checks of this folder find what they are for. Each is run on a small tree that is right, and then on one with a
# single fault.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
tree=$tmp/tree

good_tree() {
    rm -rf "$tree"
    mkdir -p "$tree"/{store/base,replica,fs,tests,examples,.ci}
    printf '#include "store/base/err.h"\n#include <sqlite3.h>\nint a;\n' >"$tree/store/a.c"
    printf 'int b;\n' >"$tree/store/base/b.c"
    printf '#include <raft.h>\n#include "store/store.h"\nint c;\n' >"$tree/replica/c.c"
    printf '#include <fuse_lowlevel.h>\n#include "replica/replica.h"\nint d(void);\n' >"$tree/fs/d.c"
    for h in store/store store/base/err replica/replica fs/fs; do printf 'struct x;\n' >"$tree/$h.h"; done
    printf '#!/bin/bash\n' | tee "$tree/tests/run.sh" "$tree/examples/quickstart.sh" >"$tree/.ci/run"
    touch "$tree/tests/one.bats"
    mkdir "$tree/fs/package"
    echo 'project(quorumfs VERSION 0.2.0 LANGUAGES C)' >"$tree/CMakeLists.txt"
    printf '#pragma once\nenum { STORE_LEVEL = 2 };\n' >"$tree/store/constants.h"
    printf 'quorumfs (0.%s.0) bookworm\n  * Knows levels up to %s.\n' 2 2 1 1 >"$tree/fs/package/changelog"
    echo 'qfs_bats_test(one) # two' >"$tree/tests/CMakeLists.txt"
    chmod +x "$tree/tests/run.sh" "$tree/examples/quickstart.sh" "$tree/.ci/run"
    mkdir -p "$tree/tests/lint/tidy"
    (cd "$tree" && find . -name '*.[ch]' -printf '%P\n' >tests/lint/tidy/old)
    printf '%s\n' fs/list.c tests/one.bats tests/run.sh examples/quickstart.sh | cat - "$tree/tests/lint/tidy/old" >"$tree/tests/lint/unformatted"
    # Right, and in the eyes of an analyzer that can follow lists it has to stay so.
    cat >"$tree/fs/list.c" <<'END'
#include <stdlib.h>
#include <utlist.h>
#include "fs/fs.h"
struct item { struct item *prev, *next; };
void clear(struct item **head);
void clear(struct item **head)
{
    struct item *i, *tmp;
    DL_FOREACH_SAFE(*head, i, tmp) {
        DL_DELETE(*head, i);
        free(i);
    }
}
END
}

# finds CHECK WHAT: the check fails on the tree as it is now
finds() {
    if "$here/$1" "$tree" ${3:-} >"$tmp/out" 2>&1; then
        echo "$1 does not find: $2"
        exit 1
    fi
    good_tree
}

good_tree
for check in layers state functions hygiene scripts registered tidy format version 'headers cc'; do
    read -r name arg <<<"$check"
    "$here/$name.sh" "$tree" $arg >"$tmp/out" 2>&1 || { echo "$name.sh fails on a tree that is right:"; cat "$tmp/out"; exit 1; }
done

for line in 'store/a.c:replica/replica.h' 'store/a.c:raft.h' 'store/base/b.c:store/store.h' 'replica/c.c:fs/fs.h' 'replica/c.c:store/db/db.h' \
    'replica/c.c:sqlite3.h' 'fs/d.c:replica/guard/guard.h' 'fs/d.c:store/db/db.h' 'fs/d.c:uv.h' 'fs/d.c:raft/uv.h' 'store/a.c:fuse.h'; do
    printf '#  include "%s"\n' "${line#*:}" >>"$tree/${line%%:*}"
    finds layers.sh "$line"
done
for line in 'fs/mount/tree/t.c:fs/mount/wait/w_parts.h' 'replica/dir/d.c:replica/member.h' \
    'fs/cmd/files/f.c:fs/cmd/endpoint/mount/mount.h' 'fs/cmd/admin/a.c:fs/common/request.pb-c.h'; do
    mkdir -p "$tree/$(dirname "${line%%:*}")"
    printf '#include "%s"\n' "${line#*:}" >"$tree/${line%%:*}"
    finds layers.sh "$line"
done
for line in 'int n = guard_term(0);' 'int n = r->tenure.term;'; do
    mkdir -p "$tree/replica/client"
    echo "$line" >"$tree/replica/client/c.c"
    finds layers.sh "$line"
done
# calls FILE FUNCTION: the program is fs/main.c, which has top(), and a FILE that calls FUNCTION
calls() {
    local file
    mkdir -p "$tree/${1%/*}"
    echo 'void top(void) {}' >"$tree/fs/main.c"
    echo "void $2(void); void f(void) { $2(); }" >"$tree/$1"
    for file in fs/main.c "$1"; do
        cc -w -c "$tree/$file" -o "$tree/$file.o"
        echo "{\"directory\": \"$tree\", \"file\": \"$tree/$file\", \"command\": \"cc -o $file.o\"}"
    done | paste -sd, | sed 's/.*/[&]/' >"$tree/compile_commands.json"
}
calls store/disk/d.c time
"$here/symbols.py" "$tree" "$tree"
for line in store/disk/d.c:top store/state/s.c:time fs/attic/a.c:time; do
    calls "${line%:*}" "${line#*:}"
    finds symbols.py "$line" "$tree"
done
mv "$tree/store/a.c" "$tree/store/base"
finds format.sh 'a name in the list of old files that is gone'
for line in 'const char *p = "/proc/%d/stat";' '#include "fs/mount/host/proc_table.h"' 'int n = process_vm_readv(1, 0, 0, 0, 0, 0);' \
    'int n = fuse_lowlevel_notify_inval_inode(0, 1, 0, 0);' 'int n = proc_call_of(1, 0);'; do
    echo "$line" >>"$tree/fs/d.c"
    finds layers.sh "$line"
done
for line in 'static int n;' '    static struct x *last = NULL;' 'static const char *name;' 'static struct x {' \
    'static int (*hook)(void);' 'struct x *all;'; do
    echo "$line" >>"$tree/fs/d.c"
    finds state.sh "$line"
done
{ printf 'int f(void)\n{\n'; for _ in {1..71}; do echo '    ;'; done; echo '}'; } >"$tree/fs/long.c"
finds functions.sh 'a function of 71 lines'
for _ in {1..801}; do echo; done >"$tree/fs/long.c"
finds functions.sh 'a file of 801 lines'
printf 'struct y { uint32_t z; };\n' >"$tree/fs/alone.h"
finds headers.sh 'a header that needs another' cc
touch "$tree/store/command.pb-c.c"
finds hygiene.sh 'a generated file'
echo '/* see /home/someone/notes */' >"$tree/fs/e.c"
finds hygiene.sh 'a path'
echo '/* FIXME later */' >"$tree/fs/e.c"
finds hygiene.sh 'a FIXME'
echo '/* raft.md H4 */' >"$tree/fs/e.c"
finds hygiene.sh 'a document'
echo 'int e; ' >"$tree/fs/e.c"
finds hygiene.sh 'a blank at the end'
echo 'if then' >>"$tree/tests/run.sh"
finds scripts.sh 'a syntax error'
chmod -x "$tree/.ci/run"
finds scripts.sh 'a script that cannot be executed'
one_case() { printf 'both() {\n    [ -e a ]\n    [ -e b ]\n}\n@test "t" {\n    %s\n    true\n}\n' "$1" >"$tree/tests/one.bats"; }
for line in both '! true || false' '[ -e a ] && [ -e b ] || false' '[ -e a ] && return'; do
    one_case "$line"
    "$here/assertions.py" "$tree" || { echo "assertions.py refuses: $line"; exit 1; }
done
for line in '! true' '[ -e a ] && [ -e b ]' 'both || fail why' 'wait_until 5 both' 'for f in a b; do grep x $f && rm $f; done'; do
    one_case "$line"
    finds assertions.py "$line"
done
skips() { printf '%s\n' '1/1 Test: a/b' "$1" | "$here/../lib/skips.sh" <(echo 'a/b: listed') >"$tmp/out"; }
skips 'ok 1 a case in 5ms # skip listed'
for line in 'ok 1 a case in 5ms # skip other' '1..0 # skip other' '[  SKIPPED ] a_case'; do
    ! skips "$line" || { echo "skips.sh accepts: $line"; exit 1; }
done
sed -i 's/= 2/= 3/' "$tree/store/constants.h"
finds version.sh 'a new level in the same version'
sed -i 's/0.2.0/0.3.0/' "$tree/CMakeLists.txt"
finds version.sh 'a version that the changelog lacks'
touch "$tree/tests/two.bats"
finds registered.sh 'a file of tests that nobody runs'
printf '#include <stdlib.h>\nint g(int *p);\nint g(int *p)\n{\n    free(p);\n    return *p;\n}\n' >"$tree/fs/g.c"
cp "$tree/fs/g.c" "$tree/fs/old.c"
echo fs/old.c >>"$tree/tests/lint/tidy/old"
QFS_LONG=1 finds tidy.sh 'a use after free in a new file'
printf 'void g(int *p);\nvoid g(int *p)\n{\n    if (p);\n        *p = 0;\n}\n' >"$tree/fs/g.c"
QFS_LONG=0 finds tidy.sh 'a stray semicolon in a new file'
echo 'int  f;' >"$tree/fs/f.c"
finds format.sh 'a new file of C that is not formatted'
printf '#!/bin/bash\nrm $1\n' >"$tree/examples/new.sh"
finds format.sh 'a word that is not quoted in a new script'
for text in 'a=1' 'import os' 'def f(a):\n    return a'; do
    printf '%b\n' "$text" >"$tree/tests/new.py"
    finds format.sh "in a new file of Python: $text"
done

# A commit counts as passed although fs/f.c is not formatted, which shows whether that is checked.
passed_commit() {
    echo 'int  f;' >"$tree/fs/f.c"
    git -C "$tree" init -q -b main
    git -C "$tree" add .
    git -C "$tree" -c user.name=test -c user.email=test@example.com commit -qm passed
    git -C "$tree" rev-parse HEAD >"$tree/tests/lint/passed"
}
passed_commit
QFS_LONG=0 "$here/format.sh" "$tree" || { echo "format.sh checks a file that has passed"; exit 1; }
QFS_LONG=1 finds format.sh 'in the hunt, a fault in a file that has passed'
for change in 'echo "int g;" >>fs/f.c' 'cp fs/f.c fs/g.c' 'git mv fs/f.c fs/g.c' 'rm -r .git' \
    'echo fs/d.c >>tests/lint/unformatted'; do
    passed_commit
    (cd "$tree" && eval "$change")
    QFS_LONG=0 finds format.sh "a file that is not formatted, after: $change"
done
