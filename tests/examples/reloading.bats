#!/usr/bin/env bats
# What acts on changes acts only on finished ones, comes to rest, and works as process 1.
# shellcheck disable=SC2016,SC2030,SC2031,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load ../lib/recipes
setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() {
    enter_cluster_test
    S=$QFS_ROOT/s$BATS_TEST_NUMBER D=$M1/$T/d
    mkdir -p "$S" "$D" && cd "$S" || return 1
    quorumfs token create "r$T" --mount "$M1" --read "$T" -o read
    quorumfs token create "h$T" --mount "$M1" --history "$T" -o history
}
teardown() {
    end_all
    leave_cluster_test
}

WAYS=(mount read history)

# by WAY NAME COMMAND PATH ARGUMENT...: starts it as WAY.NAME, with a PATH below the test's directory.
by() {
    local way=(--token-file "$S/$1")
    [ "$1" != mount ] || way=(--mount "$M1")
    start "$1.$2" quorumfs "$3" "${way[@]}" "$T/$4" "${@:5}"
}

each_way() { for way in "${WAYS[@]}"; do "${@//WAY/$way}"; done; }
run_program() { QFS_EXAMPLES=/usr/bin start "$1" env "${@:2}"; }
pid_of() { pgrep -P "${GROUP[$1]}"; }
ends_in() { becomes "the last line of $1" "$2" tail -n 1 "$S/$1.out"; }
says() { wait_until 60 grep -F "$2" "$S/$1.err"; }

# begin_writing FILE HALF REST: a writer locks the file, writes HALF, and lets a stat commit that.
begin_writing() {
    rm -f go
    run_program writer python3 -c '
import fcntl, os, sys, time
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_EXCL * (not os.path.exists(sys.argv[1])))
fcntl.flock(fd, fcntl.LOCK_EX)
os.write(fd, sys.argv[2].encode())
while not os.path.exists("go"):
    time.sleep(0.05)
os.write(fd, sys.argv[3].encode())' "$@"
    becomes "the committed part" "$2" eval "stat '$1' &>/dev/null && quorumfs get '$1'"
}

finish_writing() {
    touch go
    exits writer 0
}

# A watch without --since says nothing when it has begun.
is_watching() { date +%N >"$D/ping" && grep -q ping "$S/$1.out"; }
handled() { grep -v ping "$S/$1.out" | xargs; }

every_way_of_watching() { # HALF REST
    local file=$D/f
    each_way by WAY each watch d -- sh -c 'echo "${QUORUMFS_PATH##*/}=$(cat "$0/$QUORUMFS_PATH")"' "$M1"
    each_way by WAY wait wait d/f
    each_way by WAY follow follow d WAY.copy
    each_way wait_until 60 is_watching WAY.each
    each_way by WAY latest watch d --latest --timeout 1h -- sh -c 'cat "$0" || printf none; echo' "$file"
    each_way ends_in WAY.latest none
    each_way wait_until 60 test -e WAY.copy/ping

    begin_writing "$file" "$1" "$2"
    echo 1 >"$D/other"
    each_way becomes "what watch has handled" other=1 handled WAY.each
    each_way wait_until 60 test -e WAY.copy/other
    each_way absent WAY.copy/f
    each_way by WAY late wait d/f --value "$1$2"
    each_way by WAY once follow d WAY.once --once --timeout 1h
    each_way says WAY.once "waits for the writer of \"$T/d/f\""
    each_way says WAY.latest "waits for the writer of \"$T/d/f\""
    each_way absent WAY.wait.exit
    each_way absent WAY.once.exit
    by mount now wait d/f --timeout 0
    exits mount.now 75
    says mount.now 'waiting for the writer'

    finish_writing
    each_way becomes "what watch has handled" "other=1 f=$1$2" handled WAY.each
    each_way ends_in WAY.latest "$1$2"
    each_way becomes copy "$1$2" cat WAY.copy/f
    each_way exits WAY.wait 0
    each_way exits WAY.late 0
    each_way exits WAY.once 0
    each_way becomes copy "$1$2" cat WAY.once/f
    same "other runs" "$(cat ./*.latest.out | grep -cvx -e none -e "$1$2")" 0
}

@test "no way of watching acts on the half of a slow, locking writer" { every_way_of_watching half +rest; }
@test "each way of watching acts when a writer ends without a further change" { every_way_of_watching all ''; }

@test "a watch that begins beside an unfinished file reports its end, and no older one" {
    begin_writing "$D/old" all ''
    finish_writing
    begin_writing "$D/f" all ''
    each_way by WAY each watch d -- sh -c 'echo "${QUORUMFS_PATH##*/}"'
    each_way wait_until 60 is_watching WAY.each
    finish_writing
    each_way becomes "what watch has handled" f handled WAY.each
}

@test "the end of lock's job by a signal publishes no half of its output" {
    local round
    for round in 1 2 3; do
        echo "old$round" >"$D/f"
        run bash -c '"$0" lock "$1" job -- sh -c "echo half; kill -9 \$\$" >"$2"' "$QUORUMFS" "$M1" "$D/f"
        same status "$status" 137
        same content "$(quorumfs lock "$M1" job --timeout 0 -- cat "$D/f")" "old$round"
    done
}

@test "a file that is renamed into place is finished, although its writer keeps it open" {
    echo old >"$D/f"
    each_way by WAY follow follow d WAY.copy --plain
    each_way becomes copy old cat WAY.copy/f
    by mount each watch d --since "$(on 1 rev)"
    begin_writing "$D/tmp" new +more
    mv "$D/tmp" "$D/f"
    each_way becomes copy new cat WAY.copy/f
    finish_writing
    each_way becomes copy new+more cat WAY.copy/f
    becomes events "put tmp rename tmp -> f put f" eval \
        "cut -d ' ' -f 2- mount.each.out | grep -v ^delete | sed 's,$T/d/,,g' | xargs"
}

files_of() { (cd "$1" && find . -name '..*' -prune -o -type f -printf '%P %m ' -exec cat {} \; | sort | xargs); }

@test "a copy keeps the last finished version over a chmod, and over a rename of its directory" {
    mkdir "$D/a" && echo old >"$D/a/f" && chmod 644 "$D/a/f"
    each_way by WAY follow follow d WAY.copy --plain
    by mount file follow d/a/f file --plain
    each_way becomes copy 'a/f 644 old' files_of WAY.copy
    quorumfs follow "$D" stopped --plain --once
    becomes 'the single file' old cat file
    begin_writing "$D/a/f" longer ''
    becomes 'the followers that name it' 4 eval "quorumfs rollout '$D' | grep -c 'a/f\" is still being written'"
    chmod 610 "$D/a/f"
    each_way becomes copy 'a/f 600 old' files_of WAY.copy
    becomes 'the single file' '600 4' stat -c '%a %s' file
    end mount.file
    mv "$D/a" "$D/b"
    each_way becomes copy 'b/f 600 old' files_of WAY.copy
    quorumfs follow "$D" stopped --plain --once --timeout 1s
    same 'the copy of a later start' "$(files_of stopped)" 'b/f 600 old'
    mkdir -p src/b && printf longer >src/b/f && echo 1 >src/other
    fails_with 'followers would not take it' quorumfs publish src "$D" --wait
    absent "$D/other"
    quorumfs publish src "$D" --wait --exclude /b/
    finish_writing
    each_way becomes copy 610 stat -c %a WAY.copy/b/f
    each_way holds WAY.copy/b/f longer
}

@test "a follower without the history tells the logs of a renamed and of a removed directory apart" {
    local dirs=("$D"/{a,b,c}) dir
    for dir in "${dirs[@]}"; do mkdir "$dir" && echo "${dir##*/}" >"$dir/log" && chmod 644 "$dir/log"; done
    quorumfs follow "$T/d" copy --plain --once --token-file read
    run_program writer python3 -c '
import signal, sys
logs = [open(name + "/log", "ab", 0) for name in sys.argv[1:]]
for log in logs:
    log.write(b"more")
signal.pause()' "${dirs[@]}"
    for dir in "${dirs[@]}"; do wait_until 60 eval "quorumfs get '$dir/log' | grep more"; done
    rm -r "$D/a" && mv "$D/b" "$D/moved"
    by read follow follow d copy --plain
    becomes copy 'c/log 644 c moved/log 644 b' files_of copy
}

@test "a follower with a delay does not report an unfinished change as taken" {
    echo 1 >"$D/other"
    each_way by WAY follow follow d WAY.copy --delay 1h
    each_way wait_until 60 test -e WAY.copy/other
    begin_writing "$D/f" half +rest
    becomes "the followers that wait" 3 eval "grep -F '$T' '$M1/.quorum/followers' | grep -cw due"
}

@test "watch --since gets a file that was held back at that revision" {
    local rev way
    begin_writing "$D/f" all ''
    echo 1 >"$D/other"
    rev=$(on 1 rev)
    by mount early watch d --since "$rev"
    echo 2 >"$D/other"
    prints mount.early "$((rev + 1)) put $T/d/other"
    finish_writing
    prints mount.early "$((rev + 1)) put $T/d/other $((rev + 1)) put $T/d/f"
    for way in mount history; do
        by $way late watch d --since "$rev"
        prints $way.late "$rev put $T/d/f $((rev + 1)) put $T/d/other"
    done
}

@test "a file that stays unfinished does not hold up watch --latest for good" {
    begin_writing "$D/pid" 123 ''
    each_way by WAY latest watch d --latest --timeout 2s -- sh -c 'cat "$0" || echo none' "$D/conf"
    each_way ends_in WAY.latest none
    each_way says WAY.latest "\"$T/d/pid\" is still being written"
    echo 1 >"$D/conf"
    each_way ends_in WAY.latest 1
}

@test "wait takes such a file only with --unfinished, be that started before it or afterwards" {
    each_way by WAY early wait d/pid --unfinished
    each_way by WAY other wait d/pid --unfinished --value 12
    begin_writing "$D/pid" 123 ''
    each_way by WAY late wait d/pid --unfinished --value 123
    each_way by WAY plain wait d/pid --timeout 1s
    each_way exits WAY.early 0
    each_way exits WAY.late 0
    each_way exits WAY.plain 75
    each_way says WAY.plain 'give --unfinished'
    each_way absent WAY.other.exit
}

@test "follow --once needs no history beside open logs" {
    local name way
    echo 1 >"$D/conf" && : >"$D/empty" && echo old >"$D/log" && seq 100000 | tee large >"$D/large"
    run_program writer python3 -c '
import signal, sys
logs = [open(name, "ab", 0) for name in sys.argv[1:]]
for log in logs:
    log.write(b"more")
signal.pause()' "$D"/{empty,log,large,new}
    for name in empty log large new; do wait_until 60 eval "quorumfs get '$D/$name' | grep more"; done
    echo 2 >"$D/conf"
    quorumfs compact "$(on 1 rev)" --mount "$M1"
    each_way by WAY once follow d WAY.once --once --timeout 1s
    for way in "${WAYS[@]}"; do
        exits "$way.once" 0
        grep -q 'and 3 more are still being written, so the copy lacks' "$way.once.err"
        same "the names by $way" "$(cd "$way.once" && echo *)" 'conf empty large log'
        same "the copy by $way" "$(cat "$way.once"/{conf,empty,log} | xargs)" '2 old'
        cmp large "$way.once/large"
    done
}

@test "follow --once and a first copy get the last finished version, or --once fails" {
    local way
    echo old >"$D/f" && echo 1 >"$D/a" && echo 2 >"$D/z"
    run_program new python3 -c 'import signal, sys; f = open(sys.argv[1], "x"); signal.pause()' "$D/new"
    wait_until 60 test -e "$D/new"
    begin_writing "$D/f" longer ''
    each_way by WAY once follow d WAY.once --once --timeout 1s
    by mount first follow d first --timeout 1s
    by history file follow d/f file --plain --once --timeout 1s
    says read.once 'needs a token with --history'
    exits read.once 1
    same 'the other files' "$(cat read.once/* | xargs)" '1 2'
    for way in mount history; do
        exits $way.once 0
        same "the copy by $way" "$(cd $way.once && grep '' ./* | xargs)" './a:1 ./f:old ./z:2'
    done
    exits history.file 0
    holds file 'old\n'
    becomes 'the first copy' old cat first/f
    echo 3 >"$D/z"
    quorumfs compact "$(on 1 rev)" --mount "$M1"
    fails_with 'is not kept' quorumfs follow "$D" late --once --timeout 1s
    finish_writing
    becomes 'the first copy' longer cat first/f
}

@test "watch --latest ends a hung run with its descendants, and tries again" {
    echo hang >"$D/f"
    by mount latest watch d --latest --timeout 1s -- sh -c \
        'if grep -q hang "$0"; then sleep 1000 & echo $! >>hung; wait; else cat "$0"; fi' "$D/f"
    says mount.latest 'did not end within 1 s'
    wait_until 60 test -s hung
    wait_until 60 test ! -e "/proc/$(head -n 1 hung)"
    echo new >"$D/f"
    ends_in mount.latest new
    ends_with 2 'too short' quorumfs watch --latest "$D" --timeout 0 -- true
    ends_with 2 'needs --latest' quorumfs watch "$D" --timeout 1s -- true
}

@test "watch --latest sees changes behind links that stay in the tree" {
    local le=$M1/$T/le i
    mkdir -p "$le"/{live,archive} "$D/../sites"
    echo 1 >"$le/archive/1" && ln -s ../archive/1 "$le/live/cert"
    ln -s ../le/live "$D/certs" && ln -s /etc "$D/out" && ln -s loop "$D/loop"
    by mount latest watch d --latest -- sh -c 'cat "$0"/certs/cert "$0"/site* 2>/dev/null | xargs' "$D"
    ends_in mount.latest 1
    echo 2 >"$le/archive/1"
    ends_in mount.latest 2
    echo 3 >"$le/archive/3" && ln -sfn ../archive/3 "$le/live/cert"
    ends_in mount.latest 3
    for i in {10..30}; do ln -s "$M1/$T/sites/$i" "$D/site$i"; done
    echo a >"$D/../sites/30"
    ends_in mount.latest '3 a'
    begin_writing "$D/../sites/10" b ''
    finish_writing
    ends_in mount.latest '3 ba'
}

# A run for what the command has done would come before that for the next change.
rests_after() { # COMMAND
    echo 1 >"$D/f" && echo same >"$D/own" && chmod 600 "$D/own"
    by "$1" latest watch d --latest -- sh -c "$2"'; cat "$0/f"' "$D"
    prints "$1.latest" 1
    sleep 0.5 # in which a run would begin; a slow machine can only miss that
    echo 2 >"$D/f"
    ends_in "$1.latest" 2
    prints "$1.latest" '1 2'
    end "$1.latest"
}

@test "watch --latest rests if its command changes nothing by its writes" {
    each_way rests_after WAY 'chmod 600 "$0/own"; echo same >"$0/own"; touch "$0/own"'
    rm ./*.out
    rests_after mount 'sed -i s/nothing// "$0/own"'
}

@test "watch --latest slows down and says so if its command changes PATH each time" {
    by mount latest watch d --latest -- sh -c 'date +%N >"$0/own"; cat "$0/f"' "$D"
    echo 1 >"$D/f"
    says mount.latest 'has changed during each of the last 5 runs'
    echo 2 >"$D/f"
    ends_in mount.latest 2
}

# The segments with data that the job has sent to the member.
messages_of() {
    ss -tinpH | grep -A 1 "pid=$(pid_of "$1")," | grep -o 'data_segs_out:[0-9]*' | cut -d : -f 2
}

# is_as_quiet JOB...: while the watcher with --read sends three messages, and others write.
is_as_quiet() {
    local job base now
    local -A before
    base=$(messages_of read.each)
    for job; do before[$job]=$(messages_of "$job"); done
    until now=$(messages_of read.each) && ((now >= base + 3)); do
        [ -n "$base" ] && [ -n "$now" ] && date +%N >"$D/../elsewhere" && nap 0.1 || return 1
    done
    for job; do
        now=$(messages_of "$job")
        ((${before[$job]:-0} > 0 && now > ${before[$job]})) || return 1
        ((now - ${before[$job]} <= $(messages_of read.each) - base + 1)) || return 1
    done
}

@test "an idle watcher sends no more messages with --history than with --read" {
    by read each watch d
    by history each watch d
    by history latest watch d --latest -- true
    by history wait wait d/never
    by history log log d -f
    wait_until 60 is_watching history.each
    begin_writing "$D/pid" 123 ''
    wait_until 60 is_as_quiet history.{each,latest,wait,log}
    echo 1 >"$D/never"
    exits history.wait 0
    wait_until 60 grep never history.log.out
}

# as_init NAME ARGUMENT...: quorumfs is process 1 of a namespace. $init is its pid here.
as_init() {
    run_program "$1" unshare -pf --mount-proc "$QUORUMFS" "${@:2}"
    wait_until 60 eval "pgrep -P \"\$(pid_of $1)\""
    init=$(pgrep -P "$(pid_of "$1")")
}

@test "as process 1, a command reaps orphans and ends at SIGTERM" {
    local leaves="sh -c 'until [ -e $S/end ]; do sleep 0.05; done' </dev/null >/dev/null 2>&1 & touch $S/ran" name
    for name in watch follow; do
        rm -f end ran
        case $name in
            watch) as_init $name watch --latest "$D" -- sh -c "$leaves" ;;
            follow) as_init $name follow "$D" copy --reload "$leaves" ;;
        esac
        wait_until 60 test -e ran
        wait_until 60 pgrep -P "$init" -x sh
        touch end
        wait_until 60 eval "! pgrep -P $init -x sh"
        kill "$init"
        exits $name 143
    done
    as_init wait wait "$D/never"
    wait_until 60 pgrep -P "$init"
    kill "$init"
    exits wait 143
    ends_with 7 '' unshare -pf --mount-proc "$QUORUMFS" lock --mount "$M1" "$T" -- sh -c 'exit 7'
}

@test "announce removes its file before SIGINT and SIGQUIT, unless its command ignores them" {
    local signal server='trap "cat $0 || echo gone; exit 7" TERM INT QUIT; trap "cat $0" WINCH; echo begun; while :; do sleep 0.05; done'
    for signal in INT QUIT; do
        run_program $signal --default-signal "$QUORUMFS" announce "$D/f" up -- sh -c "$server" "$D/f"
        prints $signal begun
        kill -$signal "$(pid_of $signal)"
        exits $signal 7
        prints $signal 'begun gone'
    done
    run_program deaf --ignore-signal=INT "$QUORUMFS" announce "$D/f" up -- sh -c "$server" "$D/f"
    prints deaf begun
    kill -INT "$(pid_of deaf)"
    kill -WINCH "$(pid_of deaf)"
    prints deaf 'begun up'
}

@test "lock and announce name a process that outlives their command" {
    local leaves=(sh -c 'sleep 1000 & echo $! >left')
    start lock quorumfs lock --mount "$M1" "$T" -- "${leaves[@]}"
    exits lock 0
    grep -F "process $(<left) (" lock.err | grep -F "keeps the lock \"$T\""
    start announce quorumfs announce "$D/f" up -- "${leaves[@]}"
    exits announce 0
    grep -F "process $(<left) (" announce.err | grep -F "keeps \"$T/d/f\" announced"
    same "what is said without one" "$(quorumfs lock --mount "$M1" "other$T" -- true 2>&1)" ''
}
