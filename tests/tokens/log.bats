#!/usr/bin/env bats
# `log --saves` after real programs have saved files on two mounts, links to what they save, and dry
# runs. The third member has only a socket.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load tokens

setup_file() {
    cluster_file 3
    allow_log 'parts: |control: '
    member_stop 3
    export CLUSTER_SIZE=2 # the harness looks after those with a mount
    "$QUORUMFS" serve "$QFS_ROOT/d3" --etcd off &>"$QFS_ROOT/served" 3>&- &
    export SERVER=$!
    wait_until 60 quorumfs ls --mount "$QFS_ROOT/d3"
}
teardown_file() {
    kill "$SERVER"
    wait "$SERVER"
    cluster_file_end
}
setup() {
    enter_token_test
    D=$M1/$T/conf
    mkdir good
    seq 100 | tee good/a good/b >good/c
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1" 2>/dev/null
    quorumfs publish good "$D"
    began=$(revision)
}
teardown() { leave_token_test; }

revision() { timeout 30 cat "$M1/.quorum/revision"; }
saves() { quorumfs log --saves "$D" "$@"; }
# Leaves out what differs from run to run.
plain() { tr -d '\r' | sed -E 's/  20[^ ]*.*, ([a-z-]+)\[[0-9]+\]/ \1/'; }

# by WAY COMMAND ARGUMENT...: for the directory of the test.
by() {
    local -A options=([mount]="--mount=$M1" [socket]="--mount=$QFS_ROOT/d3" [token]=--token-file=token)
    quorumfs "$2" "${options[$1]}" "$T/conf" "${@:3}"
}

# Each of these puts the line $2 at the top of the file $1.
save_by_vim() { within 60 vim -u NONE -i NONE -N -e --cmd 'set backupskip= updatecount=200' -c "0put ='$2'" -c wq "$1" </dev/null >/dev/null; }
save_by_sed() { within 60 sed -i "1i $2" "$1"; }
save_by_cp() { sed "1i $2" "$1" >next && within 60 cp next "$1"; }
save_by_rsync() { sed "1i $2" "$1" >next && within 60 rsync -a next "$1"; }
save_by_nano() {
    HOME=$S TERM=vt100 within 60 python3 -I -S -c 'import os, subprocess, sys, tty
keyboard, terminal = os.openpty()
tty.setraw(terminal)
os.write(keyboard, sys.argv[2].encode() + b"\r\x13\x18")  # Enter, save, leave
subprocess.run(["nano", "--ignorercfiles", "--locking", sys.argv[1]],
               stdin=terminal, stdout=subprocess.DEVNULL, check=True)' "$1" "$2"
}

@test "each save of five programs is one entry, and a rollback to its revision undoes it" {
    local programs=(vim nano sed cp rsync) files=(a b c) ways=(mount socket token) expected=() undo n way
    RANDOM=$QFS_SEED
    for ((n = 0; n < $(rounds_of 15 100); n++)); do
        local program=${programs[n < 5 ? n : RANDOM % 5]} member=$((1 + RANDOM % 2)) file=${files[RANDOM % 3]}
        cp -r "$D" "before$n"
        "save_by_$program" "$QFS_ROOT/m$member/$T/conf/$file" "line$n"
        same 'first line' "$(head -1 "$D/$file")" "line$n"
        expected+=("$program $member put $T/conf/$file")
        same 'log of the file' "$(quorumfs log --saves -n 1 "$D/$file" | sed 1,2d)" "    put      $T/conf/$file"
    done
    for way in "${ways[@]}"; do
        by "$way" log --saves --json --since "$began" | tac >"$way.json"
        same "entries by $way" "$(json 'j["writer"]["command"], j["writer"]["member"],
            *(e["event"] + " " + e["path"] for e in j["events"])' <"$way.json")" "$(printf '%s\n' "${expected[@]}")"
        same "lines by $way" "$(by "$way" log --saves -p --since "$began" | grep '^[-+][^-+]' | tac)" "$(seq -f +line%g 0 $((n - 1)))"
    done
    mapfile -t undo < <(saves --since "$began" | sed -n 's/^  to undo it.*, roll back to //p' | tac)
    for way in "${ways[@]}"; do same "revisions by $way" "$(json 'j["undo_revision"]' <"$way.json" | xargs)" "${undo[*]}"; done
    for n in "${!expected[@]}"; do
        by "${ways[RANDOM % 3]}" rollback "${undo[n]}" 2>warnings
        same warnings "$(<warnings)" ''
        diff -r "before$n" "$D"
    done
}

@test "a terminal gets saves, and a pipe or JSON each revision" {
    local heading
    save_by_vim "$D/a" new
    heading=$(saves -n 1 | grep -Eo '^revisions [0-9]+ to [0-9]+')
    same entry "$(saves -n 1 | plain)" "$heading vim
  to undo it, roll back to $began
    put      $T/conf/a"
    on_terminal "'$QUORUMFS' log $D" | grep -F "$heading"
    on_terminal "'$QUORUMFS' log --revisions $D" | grep -F "$T/conf/a~"
    on_terminal "'$QUORUMFS' log --json $D" | grep -F "$T/conf/a~"
    same 'a pipe' "$(quorumfs log "$D")" "$(quorumfs log --revisions "$D")"
    same 'the abbreviation of --since' "$(quorumfs log "$D" --si "$began")" "$(quorumfs log "$D" --since "$began")"
    ends_with 2 'exclude each other' saves --revisions
}

@test "a transaction is one entry, and a save that changes nothing says so" {
    quorumfs put "$D/.x.swp" kept -m why
    mv "$D"/{b,d}
    chmod 600 "$D/c"
    touch "$D/a"
    within 60 vim -u NONE -i NONE -N -e --cmd 'set backupskip= updatecount=200' -c wq "$D/a" </dev/null >/dev/null
    same 'last entries' "$(saves -n 2 --json | json 'j["unchanged"], j["writer"]["command"], *(e["path"] for e in j["events"])')" \
        "True vim $T/conf/a"$'\n'"True touch $T/conf/a"
    same entries "$(saves --since "$began" | plain | sed 1,3d)" "revision $((began + 4)) touch
  it has left everything unchanged
    attrib   $T/conf/a
revision $((began + 3)) chmod
  to undo it and all later changes, roll back to $((began + 2))
    attrib   $T/conf/c
revision $((began + 2)) mv
  to undo it and all later changes, roll back to $((began + 1))
    rename   $T/conf/b -> $T/conf/d
revision $((began + 1)) quorumfs-put  (txn)
  to undo it and all later changes, roll back to $began
    # why
    put      $T/conf/.x.swp"
}

@test "saves that overlap keep their own files and writers" {
    python3 -I -S -c 'import os, subprocess, sys
with open(sys.argv[1] + ".new", "w") as f: f.write("new\n")
subprocess.run(["sed", "-i", "1d", sys.argv[2]], check=True)
os.rename(f.name, sys.argv[1])' "$D/a" "$M2/$T/conf/b"
    same entries "$(saves --since "$began" --json | json 'j["writer"]["member"], *(e["path"] for e in j["events"])')" \
        "1 $T/conf/a"$'\n'"2 $T/conf/b"
    saves -n 1 | grep -x "  to undo it and what others changed meanwhile, roll back to $began"
    same 'revision before the outer one' "$(saves -n 1 --json | json 'j["undo_revision"]')" "$began"
    same 'its files' "$(saves -n 1 -p | grep '^+++')" "+++ b/$T/conf/a"
}

@test "a save names each user who had a part in it" {
    local way
    chmod 777 "$D"
    began=$(revision)
    setpriv --reuid 65534 --regid 65534 --clear-groups sh -c 'echo evil >"$0" && echo more >>"$0"' "$D/new"
    mv "$D/new" "$D/a"
    for way in mount socket token; do
        same "other users by $way" "$(by "$way" log --saves --since "$began" | grep -o '^  and by [a-z ]*nobody on')" '  and by nobody on'
        same "JSON by $way" "$(by "$way" log --saves --since "$began" --json |
            json 'j["writer"]["uid"], *(w["uid"] for w in j["other_writers"])')" '0 65534'
    done
    save_by_sed "$D/b" new
    same 'others beside one user' "$(saves -n 1 --json | json 'j["other_writers"]')" '[]'
}

@test "--since inside a save shows all of it, and rollback warns there" {
    local first last at
    save_by_vim "$D/a" new
    read -r first last < <(saves -n 1 --json | json 'j["first_revision"], j["revision"]')
    same entry "$(saves --since "$first")" "$(saves -n 1)"
    same 'behind it' "$(saves --since "$last")" ''
    for ((at = first; at < last; at++)); do
        by token rollback "$at" -n 2>&1 | grep "revision $at is in the middle of a save.* name revision $began\$"
    done
    for at in "$began" "$last"; do
        [[ $(by mount rollback "$at" -n 2>&1) != *middle* ]] || fail "a warning for $at"
    done
    quorumfs rollback "$D" $((last - 1)) 2>&1 | grep middle
    diff -r "$M1/.quorum/at/$((last - 1))/$T/conf" "$D"
}

@test "--follow shows the last saves, and then each new one" {
    local way
    save_by_sed "$D/a" one
    save_by_vim "$D/b" two
    for way in "--mount=$M1" "--mount=$QFS_ROOT/d3" --token-file=token; do
        saves -n 1 --json | json 'j["revision"], j["undo_revision"]' >expected
        : >followed
        "$QUORUMFS" log "$way" "$T/conf" --saves -f -n 1 --json >>followed 3>&- &
        jobs+=("$!")
        wait_until 60 test -s followed
        save_by_vim "$M2/$T/conf/c" three
        saves -n 1 --json | json 'j["revision"], j["undo_revision"]' >>expected
        wait_until 60 grep -E "\"revision\": ?$(sed -n '$s/ .*//p' expected)," followed
        # On a busy machine, the beginning of a save may get an entry too.
        json 'j["revision"], j["undo_revision"]' <followed | sed -n '1p;$p' | diff expected -
        kill "${jobs[-1]}"
    done
}

switches_of() { sed -n 's/^voluntary_ctxt_switches:\s*//p' "/proc/$1/status"; }
has_switched() { (($(switches_of "$1") >= $2)); }

@test "--follow goes on after a compaction that has taken nothing of its path" {
    local way pid n=0
    for way in "--mount=$M1" "--mount=$QFS_ROOT/d3" --token-file=token; do
        n=$((n + 1))
        "$QUORUMFS" log "$way" "$T/conf" --saves -f -n 1 >"followed$n" 3>&- &
        jobs+=("$!")
        wait_until 60 test -s "followed$n"
    done
    echo 1 | tee "$M1/$T"/elsewhere{1,2}
    # Without a mount it polls, and shows in no other way that it has passed these revisions.
    for pid in "${jobs[@]: -2}"; do wait_until 60 has_switched "$pid" $(($(switches_of "$pid") + 40)); done
    quorumfs compact "$(revision)" --mount "$M1"
    echo 1 >"$D/later"
    for n in 1 2 3; do wait_until 30 grep -F "$T/conf/later" "followed$n"; done
}

@test "rollback names the swap file that it brings back" {
    local at
    echo swap >"$D/.a.swp"
    at=$(revision)
    rm "$D/.a.swp"
    by mount rollback "$at" -n 2>&1 | grep "brings back \"$T/conf/.a.swp\""
    by token rollback "$at" 2>&1 | grep "brings back \"$T/conf/.a.swp\""
    same 'swap file' "$(<"$D/.a.swp")" swap
    same 'warnings when it goes' "$(by socket rollback "$began" 2>&1 >/dev/null)" ''
}

@test "a user sees the saves of files that they may not read" {
    chmod 600 "$D/a"
    save_by_vim "$D/a" secret
    as_user log --saves "$D" -n 1 >seen 2>&1
    same entry "$(sed 1,2d seen)" "    put      $T/conf/a"
}

@test "a compaction inside a save leaves the rest of it, and no advice" {
    local moved
    save_by_vim "$D/a" new
    moved=$(quorumfs log "$D" --json | grep -F '"rename"' | json 'j["revision"]')
    quorumfs compact "$began" --mount "$M1"
    same 'advice for a whole save' "$(saves --json | json 'j["undo_revision"]')" "$began"
    quorumfs compact "$moved" --mount "$M1"
    same entry "$(saves --json | json 'j["first_revision"], "undo_revision" in j')" "$((moved + 1)) False"
    saves -p 2>&1 | grep 'has been compacted'
    by token log --saves 2>&1 | grep 'has been compacted'
    same warning "$(by mount rollback $((moved + 1)) -n 2>&1 | grep -o 'unfinished there.*')" 'unfinished there'
}

@test "log, diff and rollback follow a link that lies outside the tree" {
    ln -s "$D" outer
    ln -s outer chain
    save_by_sed "$D/a" new
    for path in "$S/outer" ./chain outer; do
        same log "$(quorumfs log --mount "$M1" "$path")" "$(quorumfs log "$D")"
        same diff "$(quorumfs diff --mount "$M1" "$began" "$path")" "$(quorumfs diff "$began" "$D")"
    done
    quorumfs rollback "$S/chain"
    diff -r good "$D"
    rm -r "$D"
    quorumfs log "$S/outer/a" | grep delete
    quorumfs rollback "$S/outer" "$began"
    diff -r good "$D"
    ln -s "$S/good" "$T" # a link that leads elsewhere does not hide a path of the tree
    same 'a path of the tree' "$(quorumfs log --mount "$M1" "$T")" "$(quorumfs log "$M1/$T")"
    ln -s loop loop
    ends_with 1 'is not on a quorumfs mount' quorumfs log ./loop
}

@test "a local link does not hide a relative path that the tree has, or has had" {
    mkdir "$M1/$T/other"
    echo 1 >"$M1/$T/other/f"
    echo 2 >"$M1/$T/other/f"
    mkdir "$T"
    ln -s "$M1/$T/other" "$T/conf"
    save_by_sed "$D/a" new
    same log "$(by mount log)" "$(quorumfs log "$D")"
    same 'log of the link' "$(quorumfs log --mount "$M1" "./$T/conf")" "$(quorumfs log "$M1/$T/other")"
    by mount rollback
    diff -r good "$D"
    rm -r "$D"
    by mount rollback "$began"
    diff -r good "$D"
    same 'file behind the link' "$(<"$T/conf/f")" 2
}

@test "they name the target of a link inside the tree, if that has changed" {
    local before way command
    ln -s a "$D/link"
    before=$(revision)
    same 'before any change' "$(quorumfs log "$D/link" -n 1 2>&1 >/dev/null)" ''
    save_by_vim "$D/link" new
    for way in "--mount=$M1" "--mount=$QFS_ROOT/d3" --token-file=token; do
        for command in log diff "diff $before" "rollback $before"; do
            # shellcheck disable=SC2086
            quorumfs $command "$T/conf/link" "$way" >printed 2>warnings
            grep "is a symbolic link.* name \".*$T/conf/a\" for that" warnings
        done
    done
    same 'since the change' "$(quorumfs diff head "$D/link" 2>&1)" ''
    quorumfs rollback "$D/link" 2>&1 | grep 'is a symbolic link'
    same target "$(head -1 "$D/a")" new
}

@test "after rm -r, rollback prints the command that brings everything back" {
    rm -r "$D"
    quorumfs rollback "$D" 2>warnings
    eval "$(sed -n 's/.*to undo all of them: //p' warnings)"
    diff -r good "$D"
}

@test "rollback says once that it cannot see the lease of a file" {
    chown 1234 "$D"
    quorumfs put "$D/closed" secret --mode 600
    as_user rollback "$D" 2>&1 | tee warnings
    same warnings "$(grep -c 'without a lease' warnings)" 1
}

@test "a dry run is refused where the real one is, and changes nothing" {
    local way options
    quorumfs token create "$T-reads" --history "$T" -o reads --mount "$M1" 2>/dev/null
    began=$(revision)
    cp -r good linked && ln -s /etc/hostname linked/absolute
    cp -r good setuid && chmod u+s setuid/a
    for options in -n ''; do
        # shellcheck disable=SC2086
        set -- $options "$T/conf"
        ends_with 1 'have to be relative' quorumfs publish --token-file token linked "$@"
        ends_with 1 'setuid or setgid' quorumfs publish --token-file token setuid "$@"
        ends_with 1 'lacks the right --publish' quorumfs publish --token-file reads good "$@"
        ends_with 1 'permission denied' as_user publish --mount "$M1" linked "$@"
    done
    echo new >good/a
    for way in "--mount=$M1" "--mount=$QFS_ROOT/d3" --token-file=token; do
        same output "$(quorumfs publish good "$T/conf" -n --now "$way" 2>&1)" "changed  $T/conf/a
dry run: 0 to add, 1 to change, 0 to remove"
        quorumfs publish "$D/b" "$T/conf/b" -n --now "$way"
    done
    same revision "$(revision)" "$began"
}

@test "a dry run fails at the socket of a reader that may only read" {
    quorumfs join reader "$(quorumfs member add --mount "$M1" --reader --leaf --read-only)"
    "$QUORUMFS" serve reader --etcd off &>out 3>&- &
    jobs+=("$!")
    wait_until 60 quorumfs get --mount "$S/reader" "$T/conf/a"
    echo new >good/a
    ends_with 1 'Read-only file system' quorumfs publish --mount "$S/reader" good "$T/conf"
    ends_with 1 'Read-only file system' quorumfs publish --mount "$S/reader" good "$T/conf" -n
}

@test "at the socket of a reader with --write, it fails outside those paths" {
    quorumfs join confined "$(quorumfs member add --mount "$M1" --reader --leaf --write "$T/own")"
    "$QUORUMFS" serve confined --etcd off &>out 3>&- &
    jobs+=("$!")
    wait_until 60 quorumfs get --mount "$S/confined" "$T/conf/a"
    echo new >good/a
    ends_with 1 'Read-only file system' quorumfs publish --mount "$S/confined" good "$T/conf"
    ends_with 1 'Read-only file system' quorumfs publish --mount "$S/confined" good "$T/conf" -n
    quorumfs publish --mount "$S/confined" good "$T/own" -n
}

@test "nobody is named as the writer when a lease has expired" {
    quorumfs put "$D/brief" 1 --ttl 2s
    wait_until 60 test ! -e "$D/brief"
    saves -n 1 | grep -E '^revision [0-9]+  [^ ]+  \(expired '
    quorumfs log "$D" -n 1 | grep -F 'quorumfs[0]' # as scripts know it
}
