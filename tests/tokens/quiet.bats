#!/usr/bin/env bats
# A question about a path skips the revisions and the files that do not concern it.
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() { enter_test && cd "$S" || return 1; }
teardown() { leave_test; }

# log_of PATH AFTER LAST STEP: its lines, read in ranges of so many revisions. Small ones skip nothing.
log_of() {
    local at=$2
    while ((at < $3)); do
        cat "$MNT/.quorum/log/$at..$((at + $4 < $3 ? at + $4 : $3))/$1/.events" >part || return
        sed '$d' part
        at=$(sed -n '$s/end\t//p' part)
    done
}

@test "the log skips what others have changed, and no change of its path" {
    local first last step path i top=${T#"$MNT/"}
    mkdir -p "$T"/{a/b/c,new/b} && touch "$T"/{a/b/c/f,new/b/g,outside,still}
    mkdir noise && touch noise/{1..520} # more than the log reads at once
    quorumfs publish noise "$T/noise" >/dev/null
    first=$(rev)
    for step in 'echo 1 >a/b/c/f' 'chmod 700 a/b' 'mv outside a/b/c/f' 'mv a/b/c c' 'mv a old' \
        'mv new a' 'rm a/b/g' 'mkdir a/b/c' 'ln -s x a/b/c/f' 'rm -r a'; do
        chmod "$((600 + ++i % 2))" noise/*
        quorumfs publish noise "$T/noise" >/dev/null
        (cd "$T" && eval "$step")
    done
    for i in {1..520}; do echo "$i" >"$T/noise/1"; done
    last=$(rev)
    for path in a a/b a/b/c/f old/b; do
        { log_of "$top/$path" "$first" $((last - 520)) 1 &&
            log_of "$top/$path" $((last - 520)) "$last" 500; } | grep . >scanned
        log_of "$top/$path" "$first" "$last" 9999 | diff scanned -
    done
    path=$MNT/.quorum/log/$first..$last/$top/still/.events
    same 'one read of a quiet path' "$(<"$path")" $'end\t'"$last"
    chmod 700 "$T"
    same 'a user who may not know that' "$(setpriv --reuid 1234 cat "$path")" "$(setpriv --reuid 1234 cat "${path/still/noise}")"
}

@test "the log skips a few large revisions too" {
    local first last i
    mkdir noise "$T/quiet" && touch noise/{1..520}
    first=$(rev)
    for i in {1..10}; do
        chmod "$((600 + i % 2))" noise/*
        quorumfs publish noise "$T/noise" >/dev/null
    done
    last=$(rev)
    same 'one read' "$(<"$MNT/.quorum/log/$first..$last/${T#"$MNT/"}/quiet/.events")" $'end\t'"$last"
}

# bats test_tags=slow
@test "the log of a directory with many names skips too" {
    local first last
    mkdir large && touch large/{1..4200}
    quorumfs publish large "$T/large" >/dev/null
    first=$(rev)
    python3 -I -S -c 'import os, sys
for i in range(5500): os.utime(sys.argv[1], (i, i))' "$T"
    echo 1 >"$T/large/7"
    last=$(rev)
    same 'one read' "$(cut -f1 "$MNT/.quorum/log/$first..$last/${T#"$MNT/"}/large/.events" | paste -s)" "$last"$'\tend'
    same revisions "$(quorumfs log "$T/large" --json | json 'j["revision"]' | paste -sd,)" "$last,$first"
}

@test "a rollback of the last change looks only at the files that have changed" {
    mkdir -p good/sub && echo good | tee good/{untouched,sub/changed}
    quorumfs publish good "$T/d"
    echo bad >"$T/d/sub/changed"
    ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 within 60 strace -o calls -e %file "$QUORUMFS" rollback "$T/d" 3>&-
    same 'content, and looks at the other file' "$(<"$T/d/sub/changed") $(grep -c untouched calls)" 'good 0'
}
