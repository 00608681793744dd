#!/usr/bin/env bats
# quorumfs follow. The check and the reload are shell commands that look at the file `conf`.
# shellcheck disable=SC2016 # the inner shells expand it
load ../lib/harness
load ../lib/commands
setup_file() {
    # The unused copies lie beside the directory only if the state directory is another file system.
    if [ -n "${QFS_ALONE:-}" ]; then
        mount -t tmpfs -o mode=755 none /var/lib
        mkdir /var/lib/nginx
    fi
    mount_file
}
teardown_file() { unmount_file; }
setup() {
    enter_test
    live=$S/etc/live shelf=$S/etc/.live.quorumfs
    jobs=()
    echo 1 >conf
    cd "$S" || return 1
    hooks=(--check '! grep typo conf' --reload "cat conf >>$S/loaded; ! grep crash conf")
}
teardown() {
    [ ${#jobs[@]} = 0 ] || { kill -9 "${jobs[@]}" && wait "${jobs[@]}"; } 2>/dev/null || true
    ! mounted "$live" || umount -l "$live"
    ! mounted "$S/etc" || umount -l "$S/etc"
    leave_test
}

# follow ARGUMENT...: in the background. $job is its process.
follow() {
    "$QUORUMFS" follow "$T" "$live" "$@" >>"$S/out" 2>&1 3>&- </dev/null &
    job=$!
    jobs+=("$job")
}
once() { quorumfs follow --once "$T" "$live" "$@"; }
is_equal() { same differences "$(rsync -acni --no-times --delete "$T/" "$live/..data/")" ''; }
runs() { wait_until 10 eval "grep -qx '$1' '$live/conf' && [ ! -L '$shelf/..back' ]"; }
# shellcheck disable=SC2012 # the names are ours
layout() { LC_ALL=C ls -A "$live" | sed -E 's/^\.\.[0-9]+\..{6}$/COPY/' | xargs; }

@test "follow keeps a copy with modes, owners and links, and never changes one that is in use" {
    mkdir -m 750 "$T/d" "$T/was-dir" && echo 1 | tee "$T"/{d/f,d/same,same,was-dir/f,gone} "$T"/$'odd \n\xff'
    chown 7:8 "$T/d/f" && ln -s /etc "$T/link"
    follow "${hooks[@]}"
    runs 1
    is_equal
    exec 8<"$live/d/f"
    inode=$(stat -Lc %i "$live/same")
    echo 2 >"$T/d/f" && chmod 600 "$T/d/f" && mv "$T/d" "$T/e" && mv "$T/e" "$T/d"
    rm -r "$T"/{was-dir,gone,link,odd*} && touch "$T/was-dir" && mkdir "$T/link" && echo 2 | tee "$T/link/f" "$T/conf"
    runs 2
    is_equal
    same "the old file" "$(cat <&8)" 1
    same "an unchanged file" "$(stat -Lc %i "$live/same")" "$inode"
    becomes layout 'COPY ..data conf d link same was-dir' layout
    same link "$(readlink "$live/conf")" ..data/conf
    ends_with 1 'another quorumfs follow' once
    sed -i s/2/edited/ "$live/conf" # this puts a file in the place of the link
    echo edited >"$live/same" && chmod 777 "$live/link/f" && touch "$live/d/more"
    echo 3 >"$T/conf"
    runs 3
    is_equal
    same link "$(readlink "$live/conf")" ..data/conf
    touch "$live/mine" "$T/mine"
    wait_until 10 grep -q "is refused: \"$live/mine\" was made by somebody else" out
}

@test "below DIR there is only the copy in use, unless DIR is a mount point" {
    local look="grep -Rh . $live | sort -u | xargs >>$S/seen"
    once
    echo crash >"$T/conf"
    ! once --check "$look" --reload "$look; ! grep crash conf" || false
    same "at the check, the reload and the way back" "$(xargs <seen)" '1 crash 1'
    same "beside it" "$(ls -A etc)" live
    mount --bind "$live" "$live"
    echo 2 >"$T/conf"
    once --check true 2>&1 | grep 'have to lie inside .* (it is a mount point)'
    holds "$live/conf" '2\n'
    same layout "$(layout)" 'COPY ..data conf'
}

@test "the files that differ get the time of a switch, and of the switch back" {
    local note="find conf same -follow -newer $S/loaded >>$S/newer; touch $S/loaded"
    touch "$T/same" && once
    echo crash >"$T/conf"
    ! once --check "touch $S/loaded" --reload "$note; ! grep crash conf" || false
    ends_with 137 '' once --reload "touch $S/loaded; kill -9 \$PPID"
    ! once --check false --reload "$note" || false
    same "newer than the last load" "$(xargs <newer)" 'conf conf conf'
}

@test "a switch back has a second of its own, because Python's cache ignores fractions" {
    local way note="stat -Lc %Y conf >>$S/seconds"
    mkdir plain && echo 0 >plain/conf
    fails_with 'the reload failed' quorumfs follow --once "$T" plain --plain --state state \
        --reload "$note; grep 0 conf"
    (($(date +%s) >= $(tail -1 seconds))) || fail "the follower has left a time in the future"
    same "seconds with an original" "$(uniq seconds | wc -l)" 2
    for way in '' --plain; do
        rm -rf seconds "$live"
        once --state state $way
        echo $(($(<"$T/conf") + 1)) >"$T/conf"
        ends_with 137 '' once --state state $way --reload "$note; kill -9 \$PPID"
        fails_with 'the reload failed' once --state state $way --reload "$note; ! cmp conf $T/conf"
        same "seconds of two switches and their undoing" "$(uniq seconds | wc -l)" 4
    done
}

@test "a link in PATH is followed anew, and one that leaves PATH draws a warning" {
    mkdir "$T"/v{1,2} && echo 1 >"$T/v1/conf" && echo 2 >"$T/v2/conf" && ln -s v1 "$T/current"
    ln -s conf "$T/v2/inside" && ln -s ../conf "$T/v2/outside"
    T=$T/current follow
    runs 1
    rsync -a "$T/" src/ && ln -sfn v2 src/current
    wait_until 10 eval "quorumfs rollout '$T' | grep '1 runs it'"
    quorumfs publish src "$T" --wait
    holds "$live/conf" '2\n'
    same warnings "$(grep -o '[a-z]*" leads out of the copy' out)" 'outside" leads out of the copy'
    same "its first words" "$(head -2 out | xargs)" 'quorumfs: there is no check quorumfs: there is no reload'
}

# bats test_tags=slow
@test "a slow rm -r leaves DIR as it was" {
    local file began previous left=13 least=13
    mkdir "$T/d" && echo 1 | tee "$T"/d/{conf,{1..12}}
    T=$T/d follow
    runs 1
    for file in "$T"/d/* "$T/d"; do
        began=${EPOCHREALTIME/[.,]/}
        rm -d "$file"
        # If a busy machine has made a pause last a second, the follower may take what was left then.
        ((${EPOCHREALTIME/[.,]/} - ${previous:-$began} < 1000000)) || least=$left
        previous=$began left=$((left - 1))
        nap 0.2 # longer than the pause that ends other bursts
    done
    wait_until 10 grep 'there is no directory' out
    left=$(find "$live/..data/" -type f | wc -l)
    ((left >= least)) || fail "$left files are left, expected $least"
}

# bats test_tags=long
@test "no depth of directories stops a follower" {
    local deep
    deep=$(printf 'd/%.0s' {1..600})
    mkdir -p "$T/$deep" && touch "$T/$deep/f"
    ulimit -n 64
    once
    echo 2 >"$T/conf" && once
    [ -e "$live/$deep/f" ]
    rm -r "$T/d" && once
    same layout "$(layout)" 'COPY ..data conf'
}

@test "a small change flushes its own files, and not the file system" {
    once
    echo 2 >"$T/conf"
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 within 30 strace -y -o calls -e trace=fsync,syncfs \
        "$QUORUMFS" follow --once "$T" "$live" 3>&-
    grep '^fsync(.*/conf>)' calls
    ! grep syncfs calls || false
}

draft_is_ready() { [ "$(find "$shelf"/..0.* -type f 2>/dev/null | wc -l)" = 1001 ]; }

follow_large_directory() {
    mkdir -p src/d && echo 1 >src/conf && touch src/d/{1..1000}
    quorumfs publish src "$T" >/dev/null
    follow "${hooks[@]}"
    wait_until 20 draft_is_ready
}

@test "the next copy of a large directory is linked in advance, and no old copy is used again" {
    local draft round
    follow_large_directory
    exec 8<"$live/..data"
    for round in 2 3; do
        draft=$(stat -c %i "$shelf"/..0.*)
        echo $round >"$T/conf"
        runs $round
        same "the copy in use" "$(stat -Lc %i "$live/..data")" "$draft"
        wait_until 10 draft_is_ready
    done
    same "the first copy" "$(ls /dev/fd/8/)" ''
    kill "$job"
    wait "$job" || true
    same layout "$(layout)" 'COPY ..data conf d'
}

# bats test_tags=slow
@test "links that were made in advance keep nothing of a refused revision, and hide no local edit" {
    follow_large_directory
    mv "$T/d/1" "$T/d/refused" && echo typo >"$T/conf"
    wait_until 10 grep -q 'is refused' out
    mv "$T/d/refused" "$T/d/1" && echo 2 >"$T/conf"
    runs 2
    is_equal
    wait_until 10 draft_is_ready
    rm "$live/d/2"
    daemon_kill
    daemon_start
    wait_until 20 test -e "$live/d/2"
    is_equal
}

@test "a follower that compares all does not ask the mount for each file" {
    touch "$T"/same{1..3}
    once
    echo 2 >"$T/conf"
    ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 within 30 strace -y -o calls -e trace=%file \
        "$QUORUMFS" follow --once "$T" "$live" 3>&-
    is_equal
    same "calls for single files" "$(grep -c '/.quorum/at/.*"same' calls)" 0
}

@test "a failed check switches nothing, and a failed reload brings the last good revision back" {
    once "${hooks[@]}"
    echo typo >"$T/conf"
    ! once "${hooks[@]}" 2>said || false
    grep -q "revision $(rev) is refused: the check failed with status 1: typo" said
    echo crash >"$T/conf"
    ! once "${hooks[@]}" || false
    ends_with 1 'the check did not end within 0.1 s' once --check 'sleep 600' --timeout 100ms
    touch "$T/..data"
    ends_with 1 'begins with two dots' once
    rm "$T/..data"
    ends_with 1 'there is no directory' quorumfs follow --once "$T/none" "$live"
    same reloads "$(xargs <loaded)" '1 crash 1'
    holds "$live/conf" '1\n'
    same layout "$(layout)" 'COPY ..data conf'
}

@test "a switch that kill -9 has interrupted is undone at the next start, also without the tree" {
    once
    echo 2 | tee "$T/conf" "$T/new"
    ends_with 137 '' once --reload 'kill -9 $PPID'
    holds "$live/conf" '2\n'
    ends_with 1 'not on a quorumfs' quorumfs follow --once "$S/unmounted" "$live" "${hooks[@]}"
    same reloads "$(xargs <loaded)" 1
    same layout "$(layout)" 'COPY ..data conf'
}

@test "an interrupted switch is undone also if --state or --check has changed since" {
    local options
    setfattr -n user.probe . || skip "TMPDIR has no extended attributes"
    mkdir -m 700 etc
    for options in '--state b' '--check true'; do
        echo 1 >"$T/conf" && once --state a
        echo crash >"$T/conf" && ! once --state a --reload 'kill -9 $PPID' || false
        holds "$live/conf" 'crash\n'
        # shellcheck disable=SC2086
        fails_with 'the reload failed' once $options --reload '! grep crash conf'
        holds "$live/conf" '1\n'
        same "left behind" "$(ls -A a)" ''
    done
}

@test "an interrupted switch is undone also if the old copies cannot move to the new --state" {
    setfattr -n user.probe . || skip "TMPDIR has no extended attributes"
    mkdir etc && mount --bind etc etc # no rename crosses a mount point
    mkdir etc/a && once --state etc/a
    echo crash >"$T/conf" && ! once --state etc/a --reload 'kill -9 $PPID' || false
    fails_with 'cannot be moved' once --state b --reload '! grep crash conf'
    holds "$live/conf" '1\n'
    once --state b
    same "left behind" "$(ls -A etc/a)" ''
}

@test "a new name has its link before the switch, and the next start removes one that leads nowhere" {
    killed_at_switch() { # one rename tries the way into the directory, and one moves the copy in
        within 30 strace -o /dev/null -e 'inject=/^rename:error=EIO:signal=KILL:when=3' \
            "$QUORUMFS" follow --once "$T" "$live" 3>&-
    }
    for name in first second; do # the first round fills an empty directory
        touch "$T/$name"
        run killed_at_switch
        same status "$status" 137
        same link "$(readlink "$live/$name")" "..data/$name"
        rm "$T/$name"
        once
        same layout "$(layout)" 'COPY ..data conf'
    done
}

@test "a full disk leaves the copy whole" {
    mkdir etc && mount -t tmpfs -o size=64k none etc
    once
    echo 2 >"$T/conf" && head -c 100000 /dev/zero >"$T/large"
    ends_with 1 'No space left' once
    holds "$live/conf" '1\n'
    same layout "$(layout)" 'COPY ..data conf'
}

@test "follow takes no directory of somebody else, mends an edited copy, and works without root" {
    mkdir -p "$live" && touch "$live/mine"
    ends_with 1 'needs a new or empty directory, unless you give --plain' once
    ends_with 2 'has to be a local directory' quorumfs follow --once "$T" "$T/copy"
    rm "$live/mine" && chown 1234 "$live"
    mkdir "$T/d" && echo 1 >"$T/d/f" && chmod 4755 "$T/d/f" && chmod 555 "$T/d" "$T"
    as_user follow --once "$T" "$live"
    same mode "$(stat -c %a "$live/d/f")" 755
    same "with nothing to do" "$(as_user follow --once "$T" "$live")" ''
    echo edited >"$live/d/f"
    as_user follow --once "$T" "$live"
    holds "$live/d/f" '1\n'
    same layout "$(layout)" 'COPY ..data conf d'
}

@test "--delay fills an empty directory at once, and takes only what has been the newest for so long" {
    once --delay 1h "${hooks[@]}"
    echo 2 >"$T/conf"
    once --delay 1h "${hooks[@]}" | grep -q "revision $(rev) is due in 3[56].. s"
    same reloads "$(xargs <loaded)" 1
    echo 3 >"$T/conf"
    follow --delay 500ms "${hooks[@]}"
    runs 3
    same reloads "$(xargs <loaded)" '1 3'
}

# bats test_tags=slow
@test "follow waits for its mount, and outlives it" {
    daemon_end
    follow "${hooks[@]}"
    wait_until 10 grep -q 'stays as it is for now' "$S/out"
    daemon_start
    runs 1
    echo crash >"$T/conf"
    wait_until 10 grep 'is refused' "$S/out"
    daemon_kill
    daemon_start
    wait_until 20 eval "quorumfs rollout '$T' | grep '1 refused'"
    echo 2 >"$T/conf"
    runs 2
    same "reloads, of which the restart brings none" "$(xargs <"$S/loaded")" '1 crash 1 2'
}

@test "--now passes the delay and not the check, also for a follower that was away" {
    local good
    mkdir src && once
    echo 2 >src/conf && quorumfs publish src "$T" --now -m urgent
    good=$(rev)
    echo 3 >"$T/conf"
    once --delay 1h | grep 'is due'
    holds "$live/conf" '2\n'
    follow --delay 1h "${hooks[@]}"
    wait_until 10 eval "quorumfs rollout '$T' | grep '1 is due'"
    echo 3 >src/conf && quorumfs publish src "$T" --now --wait | grep 'nothing differs'
    holds "$live/conf" '3\n'
    echo typo >src/conf
    fails_with 'has undone it' quorumfs publish src "$T" --now --wait --undo
    quorumfs rollback "$T" "$good" --now --wait
    same reloads "$(xargs <loaded)" '3 2'
}

@test "a follower whose good copy cannot be reloaded says so, and tries again" {
    follow --reload "[ ! -e $S/down ] && { ! grep crash conf || ! touch $S/down; }"
    runs 1
    echo crash >"$T/conf"
    wait_until 10 grep 'is refused' out
    echo 1 >"$T/conf"
    wait_until 10 eval "quorumfs rollout '$T' | grep 'revision $(rev): 0 run it, 1 refused'"
    rm down && touch "$T/conf"
    wait_until 10 eval "quorumfs rollout '$T' | grep '1 runs it'"
}

@test "a follower notices that DIR or the place beside it was replaced" {
    follow
    runs 1
    mv "$live" etc/old && cp -a etc/old "$live" && echo 2 >"$T/conf"
    runs 2
    wait_until 10 rmdir "$shelf"
    echo 3 >"$T/conf"
    runs 3
}

@test "a link of a user does not lead a follower behind a directory that is closed to that user" {
    mkdir -p "$T/secret/db" && chmod 700 "$T/secret" && ln -s secret/db "$T/link" && chown -h 1234 "$T/link"
    T=$T/link ends_with 1 'which others may not enter' once
    chmod 755 "$T/secret"
    T=$T/link once
}

@test "the refusal of a revision with --now is reported, also behind a change that is not due" {
    mkdir src && once
    echo typo >src/conf && quorumfs publish src "$T" --now && touch "$T/later"
    fails_with "revision $(($(rev) - 1)) is refused" once --delay 1h "${hooks[@]}"
}

@test "the followers of other users do not decide a wait" {
    report() { setpriv --reuid 1234 sh -c "printf 'n\t$1\t${T#"$MNT/"}\t1\t1\t99999\t0\t0\tno\n' >$MNT/.quorum/followers"; }
    mkdir src && echo 2 >src/conf
    report runs
    fails_with 'only other users follow it: add --trust 1234 to count that user), and revision' \
        quorumfs publish src "$T" --wait --undo
    follow "${hooks[@]}"
    report refused
    wait_until 10 eval "quorumfs rollout '$T' | grep '1 runs it'"
    quorumfs publish src "$T" --wait --undo | grep '1 runs it, 1 refused. .* (uid 1234): no'
    echo typo >src/conf
    fails_with 'has undone it' quorumfs publish src "$T" --wait --undo
}

@test "followers of system accounts, of DEST's owner and of --trust decide a wait" {
    report() { # UID [STATE]: without a state, it withdraws the report
        local rest=${2:+"\t$2\t${T#"$MNT/"}\t1\t1\t99999\t0\t0\tno"}
        setpriv --reuid "$1" sh -c "printf 'n$rest\n' >$MNT/.quorum/followers"
    }
    change() { echo more >>src/4712 && quorumfs publish src "$T" --wait "$@"; }
    mkdir src
    report 33 runs
    change
    report 4711 refused
    chown 4711 src
    fails_with 'was refused' change # by the new owner
    chown 0 src
    fails_with 'was refused' change # by the old one
    change --trust 4712
    cmp src/4712 "$T/4712" # the value is no pattern of --exclude
    fails_with 'was refused' quorumfs rollback "$T" head-1 --wait --trust 4711 --trust daemon
    ends_with 2 'bad value "no such" for --trust' change --trust 'no such'
    ends_with 2 '--trust needs --wait' quorumfs publish src "$T" --trust 4711
    report 33 && report 4711
}

@test "a file at the top that the reload has edited with sed -i stays so at the next start" {
    once --reload 'sed -i s/^/host/ conf'
    same "a second round" "$(once --reload 'sed -i s/^/host/ conf' 2>&1)" ''
    holds "$live/conf" 'host1\n'
    echo 2 >"$T/conf"
    once --reload 'sed -i s/^/host/ conf'
    holds "$live/conf" 'host2\n'
}

@test "what the reload has built causes no switch, and outlasts one" {
    build() { once --reload "stat -c %n:%u d/* >$S/found; cp d/f d/f.db; chown 7 d/f; echo + >>d/g"; }
    mkdir "$T/d" && echo 1 | tee "$T"/d/{f,g}
    build
    same "a second round" "$(build)" ''
    echo 2 >"$T/conf" && build
    holds found 'd/f:7\nd/f.db:0\nd/g:0\n'
    holds "$live/d/g" '1\n+\n'
    echo 2 >"$T/d/f" && build
    holds "$live/d/f.db" '2\n'
    echo edited >"$live/d/f" && build
    holds "$live/d/f" '2\n'
    rm "$T/d/g" && build # anything beside it may have been built from it
    holds found 'd/f:7\n'
    mkdir "$T/d/f.db" && build
    holds "$live/d/f.db/f" '2\n'
}

# with_file LINE...: follow with a unit's file that has these lines after FROM and TO.
with_file() {
    printf '%s\r\n' $'\xef\xbb\xbf'"FROM = $T" "  export TO=$live   # the copy" "$@" >unit.conf
    rm -rf etc loaded
    quorumfs follow --once --file unit.conf
}

@test "the unit's file works as people write it, and no slip in it turns a guard off" {
    local unit=$BATS_TEST_DIRNAME/../../examples/systemd/quorumfs-follow@.service slip
    grep -x 'ExecStart=.* follow --file /etc/quorumfs/follow/%i.conf' "$unit"
    with_file "; a comment" "OUT=\"$S/loaded\"" "CHECK='test -s \"\$PWD/conf\"' # quoted" \
        $'RELOAD=echo "a #b" \\' '  "$CHECK_URL" >$OUT # bare' 'CHECK_URL="x\"y"'
    same reload "$(cat loaded)" 'a #b x"y'
    holds "$live/conf" '1\n'
    ends_with 1 'the check failed' with_file 'export CHECK="false"'
    for slip in Check=true 'CHECK: true' CHEK=true CHECK_CMD=true; do
        run with_file RELOAD=true "$slip"
        [[ $status = 2 && $output == *'has no CHECK, and line 4 has no effect'* ]]
    done
    fails_with 'RELAOD is not known: write RELOAD' with_file CHECK=true RELAOD=true
    ends_with 2 'unit.conf:3: a quote is not closed' with_file "CHECK='true"
    with_file CHECK=true RELOAD=true DEALY=1m 2>said && grep 'unit.conf:5 has no effect' said
    same "a variable for a script" "$(with_file CHECK=true KUBECONFIG=/x 2>&1 >/dev/null)" ''
    fails_with 'has no TO' with_file TO=
}

# bats test_tags=slow
@test "a follower keeps a wiped secret until it switches" {
    echo hunter2 >"$T/secret"
    once
    rm "$T/secret"
    echo wipe >"$MNT/.quorum/compact"
    once --delay 1h
    holds "$live/secret" 'hunter2\n'
    once
    ! grep -r hunter2 "$live" || false
}

# nginx_conf PORT: the configuration in the tree.
nginx_conf() {
    echo "pid $S/nginx.pid; error_log $S/nginx.log; events {} http { access_log off; server { listen 127.0.0.1:$1; return 200; } }" >"$T/conf"
}

# bats test_tags=slow
@test "the manual's RELOAD that waits for a worker notices that nginx cannot take a port" {
    local reload nginx signal="kill -HUP \$(cat $S/nginx.pid)" check='nginx -e stderr -t -c "$PWD/conf"' status=0
    reload=$(sed -n "s/^RELOAD='\(newest.*\)'$/\1/p" "$BATS_TEST_DIRNAME"/../../fs/manual/*.md)
    [ -n "$reload" ]
    reload=${reload/\/run/$S}
    reload=${reload/systemctl start nginx \&\& systemctl reload nginx/$signal}
    python3 -c 'import signal, socket; s = socket.create_server(("127.0.0.1", 18082)); print(flush=True); signal.pause()' >"$S/taken" 3>&- &
    jobs+=("$!")
    nginx_conf 18080
    once
    nginx -e stderr -c "$live/conf" -g 'daemon off;' 3>&- &
    nginx=$!
    {
        wait_until 10 test -s "$S/taken" && wait_until 10 curl -sf --noproxy '*' http://127.0.0.1:18080/ &&
            nginx_conf 18081 && once --check "$check" --reload "$reload" &&
            curl -sf --noproxy '*' http://127.0.0.1:18081/ &&
            nginx_conf 18082 && fails_with 'the reload did not end' once --check "$check" --reload "$reload" --timeout 5s &&
            grep 18081 "$live/conf" &&
            once --check "$check" --reload "$signal" # the signal alone reports success
    } || status=$?
    kill "$nginx"
    wait "$nginx"
    same status "$status" 0
}
