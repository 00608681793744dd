#!/usr/bin/env bats
# `rollback` without REV after real programs have saved files on a mount.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load tokens

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
teardown() { leave_token_test; }
setup() {
    enter_token_test
    D=$M1/$T/conf
    mkdir good bad
    echo good | tee good/site good/other >good/old
    echo 'very bad' | tee bad/site >bad/other
    quorumfs token create "$T" --publish "$T" -o token --mount "$M1" 2>/dev/null
    quorumfs publish good "$D"
}

edit() { within 60 vim -u NONE -i NONE -N -e --cmd 'set backupskip= updatecount=200' "$@" -c q "$D/${edited:-site}" </dev/null >/dev/null; }

# in_thread TEXT: a second thread of Python runs it, with the file's path in `p`.
in_thread() {
    python3 -I -S -c 'import os, sys, threading
threading.Thread(target=exec, args=(sys.argv[1], {"os": os, "p": sys.argv[2]})).start()' "$1" "$D/site"
}

# save_after STEPS: they open the path `p` as `f`, which is then written. Prints that path.
save_after() { python3 -I -S -c "import os; p = '$D/site'; $1; f.write('bad'); f.close(); os.chmod(p, 0o640); print(p)"; }

# goes_back_to_empty FILE REV ARGUMENT...: by that rollback, whose warning names REV.
goes_back_to_empty() {
    quorumfs rollback "${@:3}" 2>warning
    grep "goes back to being empty.* name revision $2\$" warning
    same size "$(stat -c %s "$1")" 0
}

# is_undone COMMAND...: by a rollback of the directory on the mount and with a token, and by one of the file.
is_undone() {
    "$@"
    grep bad "$D/site"
    quorumfs log "$D" -n 20
    quorumfs rollback "$D" --now
    diff -r good "$D"
    ends_with 1 'was itself a rollback' quorumfs rollback "$D" --now
    "$@"
    quorumfs rollback "$T/conf" --token-file token
    diff -r good "$D"
    "$@"
    quorumfs rollback "$D/site"
    same 'content and mode' "$(<"$D/site") $(stat -c %a "$D/site")" "good $(stat -c %a good/site)"
}

@test "a save of vim is undone" { is_undone edit -c s/good/bad/ -c w; }
@test "a save of vim in place is undone" { is_undone edit -c 'set backupcopy=yes' -c s/good/bad/ -c w; }
@test "a run of sed -i is undone" { is_undone sed -i.bak s/good/bad/ "$D/site" "$D/other"; }
@test "a run of install is undone" { is_undone install -m 640 bad/site "$D/site"; }

@test "a file that is written and then renamed into place is undone whole" {
    is_undone env -C "$D" sh -c 'sed s/good/bad/ site >t && mv t site'
    for save in 't=$(mktemp -p .) && echo bad >$t && chmod 644 $t && mv $t site' \
        'echo bad >t && mv t new' 'ln -s other t && mv -T t site' 'echo bad >t && mv -b t site'; do
        before=$(<"$M1/.quorum/revision")
        env -C "$D" sh -c "$save"
        same warnings "$(quorumfs rollback "$D" 2>&1 >/dev/null | sed 's/ (.*//')" \
            "quorumfs: these revisions of the minute before are not undone: $before"
        diff -r good "$D"
    done
}

@test "the rename of an older file is undone without its last edit" {
    echo edited >"$D/old"
    mv "$D"/{old,site}
    quorumfs rollback "$D" 2>&1 | grep 'old" comes back'
    same contents "$(<"$D/old") $(<"$D/site")" 'edited good'
}

@test "putting a fresh backup back is a change of its own" {
    env -C "$D" sh -c 'cp site backup && echo edited >site && mv backup site'
    quorumfs rollback "$D"
    same contents "$(<"$D/backup") $(<"$D/site")" 'good edited'
}

@test "a change between a write and its rename stays, and only the rename is undone" {
    env -C "$D" sh -c 'echo bad >t && echo edited >other && mv t site'
    quorumfs rollback "$D" 2>&1 | grep '/t" comes back'
    same contents "$(<"$D/other") $(<"$D/site")" 'edited good'
}

@test "rollback warns if it undoes only the last change of a process" {
    local before
    before=$(<"$M1/.quorum/revision")
    echo bad | tee "$D"/{site,other,old}
    quorumfs rollback "$D" 2>&1 | grep "only the last of several changes.*(tee).* revision $before\$"
}

@test "a save of vim is undone if its backup has another name: by a link, or since the name is taken" {
    mkdir good/enabled
    ln -s ../site good/enabled/link
    echo older >good/site~
    quorumfs publish good "$D"
    edited=enabled/link is_undone edit -c s/good/bad/ -c w
    same 'last change beside the link' "$(quorumfs diff "$D/enabled" | grep -c 'link~')" 0
    edit -c s/good/bad/ -c w
    quorumfs rollback "$D"
    diff -r good "$D"
    in_thread 'f = open(p + "2", "w"); f.write("wanted"); f.close(); os.unlink(p + "~")'
    quorumfs rollback "$D"
    same 'after a write and the removal of an old backup' "$(<"$D/site2") $(<"$D/site~")" 'wanted older'
}

@test "the threads of a program are one writer" {
    local before
    in_thread 'f = open(p + ".new", "x"); f.write("bad"); f.close(); os.rename(f.name, p)'
    quorumfs rollback "$D"
    diff -r good "$D"
    before=$(<"$M1/.quorum/revision")
    in_thread 'os.unlink(p); f = open(p, "x"); f.write("bad"); f.close()'
    ends_with 1 "go back to: $before (before" quorumfs rollback "$D"
    before=$(<"$M1/.quorum/revision")
    in_thread 'os.truncate(p, 0); f = open(p, "a"); f.write("worse"); f.close()'
    goes_back_to_empty "$D/site" "$before" "$D"
}

@test "no empty file is left of a run of mv, cp, tar or git" {
    git init -q bad
    git -C bad add site
    for save in 'cp bad/site moved; mv moved "$D/site"' 'cp bad/site "$D/new"' \
        'tar -cC bad site other | tar -xC "$D"' 'git -C bad --work-tree "$D" checkout site'; do
        eval "$save"
        quorumfs rollback "$D"
        diff -r good "$D"
    done
}

@test "the undo file of vim and the files of Emacs are not taken for the last change" {
    edit --cmd 'set undofile' -c s/good/bad/ -c w
    ln -s user@host.1 "$D/.#site"
    echo unsaved >"$D/#site#"
    rm "$D/.#site" "$D/#site#"
    quorumfs rollback "$D"
    same differences "$(diff -r good "$D")" "Only in $D: .site.un~"
}

@test "a run of rsync is undone, and two runs are not taken for one" {
    touch -d yesterday bad
    is_undone rsync -a --delete bad/ "$D/"
    quorumfs publish good "$D"
    rsync -r --delete --ignore-existing bad/ "$D/"
    rsync -r bad/ "$D/"
    ends_with 1 "(before delete \"$T/conf/old\" by rsync)" quorumfs rollback "$D"
}

@test "an ordinary user's save is undone" {
    chown -R 1234:1234 "$D"
    for save in "sed -i s/good/bad/" "install -m 644 bad/site"; do
        # shellcheck disable=SC2086
        setpriv --reuid 1234 --regid 1234 --clear-groups $save "$D/site"
        as_user log "$D" -n 8
        as_user rollback "$D"
        diff -r good "$D"
    done
}

@test "a user undoes a colleague's save of vim by the revision that the log names" {
    local named
    chgrp -R 2000 "$D" && chmod -R g+w "$D" && chmod g+s "$D"
    within 60 setpriv --reuid 1235 --regid 1235 --groups 2000 vim -u NONE -i NONE -N -e \
        --cmd 'set backupskip= updatecount=200' -c s/good/bad/ -c w -c q "$D/site" </dev/null >/dev/null
    grep bad "$D/site"
    named=$(GROUPS_OF_USER=2000 as_user log --saves --last 1 "$D" | sed -n 's/.*roll back to //p')
    GROUPS_OF_USER=2000 as_user rollback "$D" "$named"
    diff -r good "$D"
}

@test "two writes, saves or runs stay two changes, and a look with vim is none" {
    echo 1 >"$D/site" && echo 2 >"$D/site"
    edit
    quorumfs rollback "$D"
    same 'after two writes' "$(<"$D/site")" 1
    edit -c s/1/3/ -c w -c s/3/4/ -c w -c w
    same diff "$(quorumfs diff "$D" --json | json '*(x["path"] for x in j["changes"])')" "$T/conf/site"
    quorumfs rollback "$D"
    same 'after two saves' "$(<"$D/site")" 3
    bash -c 'echo 5 >"$0"; exec sed -i s/5/6/ "$0"' "$D/site"
    quorumfs rollback "$D"
    same 'after a write and sed' "$(<"$D/site")" 5
    rsync -a good/ "$D/" && rsync -a bad/ "$D/"
    quorumfs rollback "$D"
    diff -r good "$D"
}

# save_around COMMAND...: it runs in the middle of a save.
save_around() {
    python3 -I -S -c 'import os, subprocess, sys
with open(sys.argv[1] + ".new", "w") as f: f.write("bad")
subprocess.check_call(sys.argv[2:])
os.rename(f.name, sys.argv[1])' "$D/site" "$@" 3>&-
}

@test "a save that another change overlaps is not guessed at, unless that file has a lease" {
    local before
    save_around "$QUORUMFS" put "$D/alive" 1 --ttl 1h
    quorumfs rollback "$D"
    same differences "$(diff -r good "$D")" "Only in $D: alive"
    before=$(<"$M1/.quorum/revision")
    save_around "$QUORUMFS" put "$D/other" wanted
    ends_with 1 "go back to: $before (before put \"$T/conf/site.new\"" quorumfs rollback "$D" --now
    same contents "$(<"$D/site") $(<"$D/other")" 'bad wanted'
}

@test "a file that its writer has emptied before goes back to that, with a warning" {
    local before steps path
    before=$(<"$M1/.quorum/revision")
    bash -c ': >"$0"; echo x >"$0"' "$D/site"
    goes_back_to_empty "$D/site" "$before" "$D" --now
    ends_with 1 'was itself a rollback' quorumfs rollback "$D" --now
    quorumfs rollback "$D" "$before"
    for steps in 'os.truncate(p, 0); f = open(p, "a")' \
        'p += "2"; open(p, "x").close(); os.chmod(p, 0o600); f = open(p, "w")'; do
        before=$(<"$M1/.quorum/revision")
        path=$(save_after "$steps")
        goes_back_to_empty "$path" "$before" "${path#"$M1/"}" --token-file token
        quorumfs rollback "$D" "$before"
        save_after "$steps"
        quorumfs rollback "$D" "$before"
        diff -r good "$D"
        ends_with 1 'was itself a rollback' quorumfs rollback "$D" --now
    done
}

@test "a file that any program has removed on its way is not put back unasked" {
    local before steps path
    for steps in 'os.unlink(p); f = open(p, "x")' 'os.unlink(p); f = open(p, "w")'; do
        before=$(<"$M1/.quorum/revision")
        path=$(save_after "$steps")
        ends_with 1 "go back to: $before (before" quorumfs rollback "$D" --now
        ends_with 1 "go back to: $before (before" quorumfs rollback "${path#"$M1/"}" --token-file token
        same content "$(<"$path")" bad
        quorumfs rollback "$D" "$before"
        diff -r good "$D"
        ends_with 1 'was itself a rollback' quorumfs rollback "$D" --now
    done
    truncate -s 0 "$D/site"
    echo bad >"$D/site"
    quorumfs rollback "$D"
    same 'a file that another process has emptied' "$(stat -c %s "$D/site")" 0
}
