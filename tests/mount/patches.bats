#!/usr/bin/env bats
# What quorumfs diff prints, as patch(1) and git apply see it.
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    t=${T#"$MNT/"}
}
teardown() { leave_test; }

# Makes $S/diff of $S/before and $S/after. No other program is at hand for that.
make_diff() {
    local r
    quorumfs publish "$S/before" d >/dev/null
    r=$(rev)
    quorumfs publish "$S/after" d --max-delete 1000 >/dev/null
    within 30 env PATH=/nowhere "$QUORUMFS" diff "$r" d >"$S/diff"
}

files_in() { (cd "$1" && find . -type f -printf '%m ' -exec md5sum {} \; | sort); }

applies() { # applies COMMAND...
    rm -rf "$S/copy" && mkdir -p "$S/copy/$t" && cp -a "$S/before" "$S/copy/$t/d"
    (cd "$S/copy" && umask 022 && "$@" <"$S/diff")
    diff <(files_in "$S/after") <(files_in "$S/copy/$t/d")
}

@test "patch and git apply take the diff of random texts, for which no process is started" {
    "$BATS_TEST_DIRNAME/patches.py" "$S/before" "$S/after" "${QFS_SEED:-1}"
    make_diff
    applies git apply --whitespace=nowarn
    applies patch -p1 --binary --force --quiet --fuzz 0
    within 30 env PATH=/nowhere "$QUORUMFS" log -p --last 1 d >"$S/log"
    same "log -p" "$(grep -ac '^@@ ' "$S/log")" "$(grep -ac '^@@ ' "$S/diff")"
}

@test "large files are compared, also if each line occurs all over them" {
    local side
    for side in before after; do
        mkdir "$S/$side"
        python3 -c "import random; random.seed('$side')
print(*random.choices('ab', k=100000), sep='\n')" >"$S/$side/f"
    done
    make_diff
    applies git apply
}

@test "a new section begins with its own first line, and near changes share a hunk, as in git" {
    local side
    mkdir "$S/before" "$S/after"
    printf '%s\n' old {1..6} old {1..7} 'a {' '}' '' 'c {' '}' >"$S/before/f"
    printf '%s\n' new {1..6} new {1..7} 'a {' '}' '' 'b {' '}' '' 'c {' '}' >"$S/after/f"
    make_diff
    git diff --no-index "$S/before/f" "$S/after/f" >"$S/git" || (($? == 1))
    for side in diff git; do sed -n '/^@@/,$ { s/ @@.*/ @@/; p }' "$S/$side" >"$S/$side.hunks"; done
    diff "$S/git.hunks" "$S/diff.hunks"
}

@test "a file with a NUL is only named" {
    mkdir "$S/before" "$S/after"
    printf 'a\n' >"$S/before/f" && printf 'a\n\0' >"$S/after/f"
    make_diff
    same diff "$(tail -n +2 "$S/diff")" "Binary files a/$t/d/f and b/$t/d/f differ"
}
