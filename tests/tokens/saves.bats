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

# is_in_doubt REV ARGUMENT...: that rollback changes nothing, and REV is among its choices.
is_in_doubt() {
    local before
    before=$(<"$M1/.quorum/revision")
    ends_with 1 " $1 (before" quorumfs rollback "${@:2}"
    same revision "$(<"$M1/.quorum/revision")" "$before"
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

# undoes_only_rename STEPS: after them and a refusal, the last choice undoes the rename at their end.
undoes_only_rename() {
    local before
    env -C "$D" sh -c "$1"
    before=$(($(<"$M1/.quorum/revision") - 1))
    is_in_doubt "$before" "$D"
    quorumfs rollback "$D" "$before"
}

@test "the rename of a file that was just edited is not guessed at" {
    undoes_only_rename 'echo edited >old && mv old site'
    same contents "$(<"$D/old") $(<"$D/site")" 'edited good'
}

@test "the rename of a file that another user has just edited is undone without that edit" {
    echo later >later && chown 1234 later && quorumfs publish later "$D/old"
    setpriv --reuid 1234 --regid 1234 --clear-groups sh -c 'echo edited >"$0"' "$D/old"
    mv "$D"/{old,site}
    quorumfs rollback "$D" 2>&1 | grep 'old" comes back'
    same contents "$(<"$D/old") $(<"$D/site")" 'edited good'
}

@test "putting a fresh backup back can be undone by itself" {
    undoes_only_rename 'cp site backup && echo edited >site && mv backup site'
    same contents "$(<"$D/backup") $(<"$D/site")" 'good edited'
}

@test "a change between a write and its rename stays if only the rename is undone" {
    undoes_only_rename 'echo bad >t && echo edited >other && mv t site'
    same contents "$(<"$D/other") $(<"$D/site")" 'edited good'
}

@test "a run of rm, chmod, find, patch or tee is undone whole" {
    local command path
    mkdir good/d && echo good >good/d/deep
    quorumfs publish good "$D"
    diff -ru good bad >changes || true
    for command in 'rm -r ../conf' 'rm site other old' 'find . -type f -delete' 'chmod -R go= .' \
        'chown -R 1234 .' 'patch -p1 <"$0"' 'shred -x site' 'dd if=../conf/old of=site bs=2 oflag=dsync conv=ucase' 'echo bad | tee site other old'; do
        for path in "$D" "$T/conf"; do
            env -C "$D" sh -c "$command" "$S/changes"
            QUORUMFS_TOKEN_FILE=token quorumfs rollback "$path"
            same "after $command" "$(quorumfs publish good "$D" -n --json | json 'j["changes"]')" '[]'
        done
    done
}

@test "a script, or another program that has changed several files, is not undone in part" {
    local command before
    for command in 'perl -pi -e s/good/bad/ site other' 'echo bad >site; echo bad >other' \
        'find . -type f -exec rm {} ";"' 'sed -i s/good/bad/ site; chmod 600 other' 'rm site; cp "$0/site" .' \
        'rm ./*; rmdir ../conf' \
        'python3 -I -S -c "import shutil; shutil.copytree(\"$0\", \".\", dirs_exist_ok=True)"'; do
        before=$(<"$M1/.quorum/revision")
        env -C "$D" sh -c "$command" "$S/bad"
        is_in_doubt "$before" "$D"
        is_in_doubt "$before" "$T/conf" --token-file token
        quorumfs rollback "$D" "$before"
    done
}

@test "nor is a replacement, a loop of put or rm, or a file that was committed before its close" {
    local command before
    for command in 'rm site; ln -s other site' 'rm site; install "$0/site" .' 'rm site; "$1" put ./site x' \
        'mv site ../away; cp -a "$0" site' 'for f in site other; do "$1" put ./$f x; done' \
        'for f in site other; do "$1" rm "/$2/$f" --token-file "$0/../token"; done' '"$1" rm ./other; echo x >site' \
        '{ flock ../L echo 1; flock ../L echo 2; } >site' \
        'python3 -I -S -c "import os; f = open(\"site\", \"wb\", 0); f.write(b\"1\"); os.fsync(f); f.write(b\"2\")"'; do
        before=$(<"$M1/.quorum/revision")
        echo "$command"
        env -C "$D" sh -c "$command" "$S/bad" "$QUORUMFS" "$T/conf"
        fails_with 'nothing was changed' quorumfs rollback "$D"
        quorumfs rollback "$D" "$before"
    done
}

@test "rollback to a revision at which a file was unfinished says so" {
    local half
    half=$(sh -c '{ flock "$0/../L" echo 1; cat "$1" >&4; flock "$0/../L" echo 2; } 4>&1 >"$0/site"' "$D" "$M1/.quorum/revision")
    quorumfs rollback "$D" "$half" 2>said
    grep 'site" was unfinished' said
}

@test "an append that was committed in parts is not undone in part" {
    local before
    before=$(<"$M1/.quorum/revision")
    in_thread 'f = open(p, "ab", 0); f.write(b"1"); os.fsync(f.fileno()); f.write(b"2"); f.close()'
    is_in_doubt "$before" "$D/site"
    echo new >"$D/site" && echo more >>"$D/site"
    quorumfs rollback "$D/site"
    holds "$D/site" 'new\n'
}

@test "the first choice lies before a program that has changed more than a thousand files" {
    local before
    mkdir many && touch many/{1..1100}
    quorumfs publish many "$D/many"
    before=$(<"$M1/.quorum/revision")
    perl -e 'unlink glob "$ARGV[0]/*"' "$D/many"
    is_in_doubt "$before" "$D"
}

state_of() { (cd "$1" && find . -printf '%p %y %m %U %l\n' -type f -exec cksum {} + | sort); }

@test "after a random command, rollback leaves the tree as it was before, or fails and changes nothing" {
    local round command before after undone=0 refused=0 names=(site other d/deep) paths=("$D" "$T/conf") commands=(
        'rm -r d' 'rm -r ../conf' 'rm $f old' 'chmod -R g+w .' 'chown -R 1234 d' 'find . -name "*e*" -delete'
        'find . -type f -exec chmod 600 {} \;' 'echo $f old | xargs -n1 rm' 'perl -pi -e s/o/x/ $f old'
        'for x in $f old; do sed -i s/o/x/ $x; done' 'gzip $f old' 'gzip -r .' 'cp -r d e' 'cp -a $0/bad/. .' 'mv $f old d/e'
        'mkdir -p x/y && cp $f x/y' 'install -D $f x/y/z' 'tar -cC $0 bad | tar -x' 'rsync -a --delete $0/bad/ .'
        'truncate -s 0 $f old' 'touch x y' 'ln -sf old $f' 'sort -r -o $f $0/bad/site' 'split -b 2 $f' 'echo x >>$f'
        'find d -depth -exec rm -d {} \;' 'mv $f $f.bak && echo x >$f' ': >$f; echo x >$f' 'shred -u -n 1 $f' 'python3 -I -S -c "import shutil; shutil.rmtree(\"d\")"'
    )
    mkdir -p good/d/e && echo good | tee good/d/deep >good/d/e/deeper
    RANDOM=${QFS_SEED:-1}
    for round in $(seq "$(rounds_of 30 500)"); do
        command="f=${names[RANDOM % 3]}; ${commands[RANDOM % ${#commands[@]}]}"
        echo "round $round: $command"
        quorumfs publish good "$D" >/dev/null
        before=$(state_of "$M1/$T")
        env -C "$D" sh -c "$command" "$S"
        after=$(state_of "$M1/$T")
        if QUORUMFS_TOKEN_FILE=token quorumfs rollback "${paths[RANDOM % 2]}" >/dev/null; then
            same 'after the rollback' "$(state_of "$M1/$T")" "$before"
            undone=$((undone + 1))
        else
            same 'after the refusal' "$(state_of "$M1/$T")" "$after"
            refused=$((refused + 1))
        fi
    done
    ((undone > 0 && refused > 0))
}

@test "a save of vim is undone if its backup has another name: by a link, or since the name is taken" {
    local before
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
    before=$(($(<"$M1/.quorum/revision") - 1))
    is_in_doubt "$before" "$D"
    quorumfs rollback "$D" "$before"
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
    is_in_doubt "$before" "$D"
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

@test "a file that its writer has emptied before does not go back to that unasked" {
    local before steps path
    before=$(<"$M1/.quorum/revision")
    bash -c ': >"$0"; echo x >"$0"' "$D/site"
    is_in_doubt "$before" "$D" --now
    quorumfs rollback "$D" "$before"
    for steps in 'os.truncate(p, 0); f = open(p, "a")' \
        'p += "2"; open(p, "x").close(); os.chmod(p, 0o600); f = open(p, "w")'; do
        before=$(<"$M1/.quorum/revision")
        path=$(save_after "$steps")
        is_in_doubt "$before" "${path#"$M1/"}" --token-file token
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
    before=$(<"$M1/.quorum/revision")
    sh -c 'truncate -s 0 "$0"; echo bad >"$0"' "$D/site"
    is_in_doubt "$before" "$D"
}
