#!/bin/bash
# scripts.sh FUNCTION ARGUMENT...: one case of regressions.py. The status is 0 if each command has
# succeeded and the result is right. $T is an empty directory at the top of a tree. $S is an empty
# local one, and the working directory.
# shellcheck disable=SC2016 # the inner shells expand it
set -Eeuo pipefail
trap 'echo "line $LINENO has failed: $BASH_COMMAND" >&2' ERR
followers=()
trap '[ ${#followers[@]} = 0 ] || { kill "${followers[@]}"; wait; }' EXIT

MNT=${T%/*}
TEAM=3000
declare -A UIDS=([root]=0 [service]=33 [owner]=4711 [stranger]=4712 [alice]=2001 [bob]=2002)

become() { exec setpriv --reuid "${UIDS[$1]}" --regid "${UIDS[$1]}" --groups $TEAM "${@:2}"; }
as() { (become "$@"); }
give() { chown -R "${UIDS[$1]}:${UIDS[$1]}" "${@:2}"; }
holds() { diff "$1" - <<<"$2"; }
revision() { cat "$MNT/.quorum/revision"; }
listing() { find "$1/" -mindepth 1 -printf '%P %y %m %U:%G\n' | sort; }

are_equal() {
    diff -r "$1/" "$2/"
    diff <(listing "$1") <(listing "$2")
}

# ---- Idioms of shells. A local directory says what is right. ----

# `slow` prints a line, and then Ctrl-C reaches its whole job.
declare -A INTERRUPTED=(
    [redirect]='sh "$S/slow" >f; :'
    [append]='sh "$S/slow" >>f; :'
    [group]='{ echo head; sh "$S/slow"; } >f'
    [two_descriptors]='sh "$S/slow" >f 2>>f; :'
)
declare -A RETRIES=(
    [overwrite]='echo a >f; echo b >>f'
    [append]='echo a >>f'
    [remove_and_append]='rm -f f; for h in a b; do echo $h >>f || :; done'
    [touch_and_append]='touch f; echo a | tee -a f'
    [rename]='rm -f f; for h in a b; do echo $h >>f; done; mv f g'
    [backup]='cp -b "$S/slow" f'
    [edit]='touch f; sed -i.bak s/old/new/ f'
    [open_up]='touch f; chmod -R g+w .; chgrp -R 3000 .'
    [sync]='touch f; sync f'
)
declare -A SAVES=(
    [cp]='cp "$S/src/f" f'
    [cp_p]='cp -p "$S/src/f" f'
    [install]='install -b -m 640 "$S/src/f" f'
    [rsync]='rsync -aI "$S/src/f" f'
    [rsync_inplace]='rsync -aI --inplace "$S/src/f" f'
    [tar]='tar c -C "$S/src" f | tar x'
    [mktemp]='t=$(mktemp -p .); echo a >$t; chmod 644 $t; sync $t; mv $t f'
    [tee]='echo a | tee f g; echo b | tee -a f'
    [chmod_inside]='{ chmod 600 f; echo a; chmod 664 f; } >f'
)

as_on_disk() { # USER COMMAND...
    cp -a "$T" disk
    as "$1" env -C disk "${@:2}"
    as "$1" env -C "$T" "${@:2}"
    are_equal disk "$T"
}

retry() { # USER SHELL INTERRUPTED new|old RETRY
    echo 'echo part; echo warning >&2; kill -INT 0' >slow
    [ "$4" = new ] || echo old >"$T/f"
    give "$1" "$T"
    # timeout makes a process group in this session. cat waits until all of that group have ended.
    local status=0
    as "$1" env -C "$T" timeout 60 "$2" -c "${INTERRUPTED[$3]}" 9>&1 | cat || status=$?
    [ $status = 130 ]
    as_on_disk "$1" "$2" -ec "${RETRIES[$5]}"
}

save() { # USER UMASK SAVE
    mkdir src && echo new >src/f
    umask "$2"
    echo old >"$T/f"
    give service src
    give "$1" "$T"
    as_on_disk "$1" sh -ec "${SAVES[$3]}"
}

drop_root() { # name|descriptor: a daemon writes its pid file
    echo old >"$T/f"
    as_on_disk root python3 -c '
import os, sys
with open("f", "w") as f:
    os.fchown(f.fileno(), 33, 33)
    os.setuid(33)
    os.chmod("f" if sys.argv[1] == "name" else f.fileno(), 0o660)
    f.write("new")' "$1"
}

# cp itself closes the file to others for two of its calls, also on a disk.
copy_to_other_owner() {
    local first rev closed=0
    echo old >"$T/f" && echo new >f
    give alice "$T/f" && give bob f
    first=$(revision)
    as_on_disk root cp -p "$S/f" f
    for rev in $(seq "$first" "$(revision)"); do
        as service cat "$MNT/.quorum/at/$rev/${T##*/}/f" || closed=$((closed + 1))
    done
    [ $closed -le 2 ]
}

# ---- publish and rollback ----

write_source() { # TEXT
    mkdir -p src/sub
    echo "$1" | tee src/conf >src/sub/map
}

publish_and_roll_back() { # USER UMASK
    local good
    umask "$2"
    write_source 1 && ln -s conf src/link
    give "$1" src "$T"
    as "$1" quorumfs publish src "$T/app"
    good=$(revision)
    cp -a src first
    write_source 2 && mv src/sub src/moved && chmod +x src/conf
    as "$1" quorumfs publish src "$T/app"
    are_equal src "$T/app"
    as "$1" quorumfs rollback "$T/app" "$good"
    are_equal first "$T/app"
}

# Alice owns the files of the team, and Bob has a changed checkout.
prepare_team() { # UMASK DIRECTORY_MODE FILE_MODE
    write_source 1 && mv src "$T/app"
    chown -R "${UIDS[alice]}:$TEAM" "$T/app"
    chmod "$2" "$T"/app{,/sub}
    chmod "$3" "$T"/app/{conf,sub/map}
    umask "$1"
    write_source 2 && echo 2 >src/sub/new
    give bob src
}

team() { # UMASK DIRECTORY_MODE FILE_MODE
    local good
    prepare_team "$@"
    good=$(revision)
    cp -a "$T/app" first
    as bob quorumfs publish src "$T/app"
    diff -r src "$T/app"
    as alice cat "$T"/app/{conf,sub/map}
    as bob quorumfs rollback "$T/app" "$good"
    are_equal first "$T/app"
}

team_secret() { # UMASK file|directory
    prepare_team "$1" 2775 664
    if [ "$2" = file ]; then chmod 600 src/sub/map; else chmod 700 src/sub; fi
    as bob quorumfs publish src "$T/app"
    as service grep 2 "$T/app/sub/map"
}

# ---- Followers ----

# Sets `from` to the arguments of follow that name the source.
publish_first() { # mount|token
    write_source 1
    give owner src
    quorumfs publish src "$T/app"
    from=("$T/app")
    [ "$1" = token ] || return 0
    if [[ $(quorumfs version) = *' 0.'[45].* ]]; then # these know only the words of their time
        quorumfs invite "$MNT" --name "${T##*/}" --only "${T##*/}/app" >token
        from=("${T##*/}/app" --line "$S/token")
    else
        quorumfs token create "${T##*/}" --mount "$MNT" --read "${T##*/}/app" >./token
        from=("${T##*/}/app" --token-file "$S/token")
    fi
    chmod a+r token # several users follow with it
}

home_of() { install -d -o "${UIDS[$1]}" "$S/$1" && echo "$S/$1"; }
once() { as "$1" quorumfs follow "${from[@]}" "$(home_of "$1")/live" --once "${@:2}"; }

await_followers() {
    local end=$((SECONDS + 60))
    until [[ $(quorumfs rollout "$T/app") == *": ${#followers[@]} run"* ]]; do
        ((SECONDS < end))
        sleep 0.05
    done
}

follow() { # USER OPTION...
    become "$1" quorumfs follow "${from[@]}" "$(home_of "$1")/live" "${@:2}" &
    followers+=($!)
    await_followers
}

wait_good() { # FOLLOWER publish|rollback
    local good
    publish_first mount
    good=$(revision)
    follow "$1"
    write_source 2
    quorumfs publish src "$T/app" --wait --undo
    holds "$1/live/conf" 2
    [ "$2" = rollback ] || return 0
    quorumfs rollback "$T/app" "$good" --wait
    holds "$1/live/conf" 1
}

undo_now() { # USER DELAY|none
    publish_first mount
    echo 2 >"$T/app/conf"
    [ "$2" = none ] || follow root --delay "$2"
    echo 3 >"$T/app/conf"
    as "$1" quorumfs rollback "$T/app" --now
    holds "$T/app/conf" 2
}

past_through_link() {
    local good
    publish_first mount
    ln -s app "$T/current"
    good=$(revision)
    echo 2 >"$T/app/conf"
    holds <(quorumfs get "$T/current/conf" --at "$good") 1
    quorumfs diff "$good" "$T/current/conf" | grep -x +2
    quorumfs log "$T/current/conf" --since $((good - 1)) | grep app/conf
    quorumfs rollback "$T/current/conf" "$good"
    holds "$T/app/conf" 1
}

# A follower of root takes the change, and one of USER refuses it.
prepare_refusal() { # USER
    publish_first mount
    [ "$1" = root ] || follow root
    follow "$1" --check 'grep 1 conf'
    write_source 2
}

wait_bad() { # FOLLOWER fails|undoes
    local status=0
    prepare_refusal "$1"
    quorumfs publish src "$T/app" --wait --undo || status=$?
    [ $status = 1 ]
    [ "$2" = fails ] || holds "$T/app/conf" 1
}

wait_beside_stranger() {
    prepare_refusal stranger
    quorumfs publish src "$T/app" --wait --undo
    holds root/live/conf 2
}

follow_once() { # USER mount|token UMASK
    publish_first "$2"
    umask "$3"
    once "$1" --check 'test -s conf' --reload true
    echo edited | as "$1" tee "$1"/live/sub/{map,stray}
    echo 2 >"$T/app/conf"
    once "$1" --check 'test -s conf' --reload true
    diff -r "$T/app" "$1/live/..data/"
}

# What a reload does, and a command that shows that it is still there.
declare -A BUILDS=(
    [table]='cp sub/map sub/t && mv sub/t sub/map.db'
    [top_table]='cp conf conf.db'
    [cache]='mkdir -p sub/cache && cp -u sub/map sub/cache'
    [mode]='chmod 600 sub/map'
    [owner]='chown -R 33 sub/'
)
declare -A PROBES=(
    [table]='cmp sub/map sub/map.db'
    [top_table]='test -s conf.db'
    [cache]='cmp sub/map sub/cache/map'
    [mode]='test $(stat -c %a sub/map) = 600'
    [owner]='test $(stat -c %u sub/map) = 33'
)

# The service uses what was built also between an unrelated switch and its reload.
built_stays() { # USER mount|token BUILD
    local text
    publish_first "$2"
    follow "$1" --reload "${PROBES[$3]} || cat conf >>../missed; ${BUILDS[$3]}"
    for text in 2 3; do
        echo $text >"$T/app/conf"
        await_followers
    done
    holds "$1/missed" 1
    echo 4 >"$T/app/sub/map"
    await_followers
    holds "$1/live/sub/map" 4
    env -C "$1/live" sh -c "${PROBES[$3]}"
}

built_is_no_change() { # USER mount|token BUILD
    publish_first "$2"
    for _ in 1 2; do once "$1" --reload "cat conf >>../reloads; ${BUILDS[$3]}"; done
    holds "$1/reloads" 1
}

reload_edits() { # USER mount|token
    publish_first "$2"
    follow "$1" --reload 'cat conf >>sub/map'
    echo 2 >"$T/app/conf"
    await_followers
    holds "$1/live/sub/map" $'1\n2'
}

reload_fills_in() { # FILE
    publish_first mount
    for _ in 1 2; do
        once root --reload "sed -i s/1/host/ $1"
        holds "root/live/$1" host
    done
}

built_goes_with_source() { # USER mount|token
    publish_first "$2"
    follow "$1" --reload '[ ! -e sub/map ] || cp sub/map sub/map.db'
    rm "$T/app/sub/map"
    await_followers
    diff -r "$T/app" "$1/live/..data/"
}

preserve_local() { # original|edited
    publish_first mount
    mkdir -p root/live
    [ "$1" = original ] || once root --plain --preserve --state state
    install -m 640 -g 33 /dev/null root/live/conf
    for text in 2 3; do
        echo $text >"$T/app/conf"
        once root --plain --preserve --state state
    done
    holds root/live/conf 3
    [ "$(stat -c %g:%a root/live/conf)" = 33:640 ]
}

# ---- Commands that run others ----

child_uses_mount() {
    QUORUMFS_ACCESS_TOKEN=$(quorumfs token create child --publish "${T##*/}" --mount "$MNT") \
        quorumfs lock --mount "$MNT" child -- quorumfs put "${T##*/}/k" 1
    quorumfs wait "$T/k" --value 1 --timeout 0
}

child_gets_own_variable() {
    QUORUMFS_ACCESS_TOKEN=own quorumfs lock --mount "$MNT" own -- printenv QUORUMFS_ACCESS_TOKEN
}

"$@"
