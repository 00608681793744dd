# shellcheck shell=bash
# The ordinary jobs that rows share. Each takes a piece of shell that runs the program.

shell() { within 60 bash -o pipefail -c "$1" bash "${@:2}"; } # shell TEXT [ARGUMENT...]

# ---- Reading ------------------------------------------------------------------------------------

# Makes the versions v0 to v2 in $W. No two have a line in common.
make_versions() { # make_versions BYTES BYTES BYTES
    local n=0 size
    for size; do
        seq -f "$n %.0f" $((size / 4 + 1)) >"v$n"
        truncate -s "$size" "v$n"
        n=$((n + 1))
    done
}

# answer_of TEXT: lets the program read $A/f, and prints which version it has given, "loud" or "wrong".
answer_of() {
    local version
    shell "$1" "$A/f" >answer || { echo loud && return; }
    for version in v0 v1 v2 empty; do
        ! cmp -s answer $version || { echo $version && return; }
    done
    echo "a wrong answer has $(wc -c <answer) bytes" >&2
    echo wrong
}

reads_at_rest() { # reads_at_rest TEXT
    local version answers=()
    for version in v2 v1 empty v0; do
        cat $version >"$B/f"
        answers+=("$(answer_of "$1")")
    done
    cat v2 >"$A/f"
    answers+=("$(answer_of "$1")" "$(answer_of "$1")")
    echo "at rest: ${answers[*]}"
    [ "${answers[*]}" = 'v2 v1 empty v0 v2 v2' ]
}

write_by_rename() { cat "$1" >"$B/new" && mv "$B/new" "$B/f"; }
write_in_place() { cat "$1" >"$B/f"; }

# keep_writing WAY: it makes the file `enough` after some changes, and ends at the file `stop`.
keep_writing() {
    local n rounds
    rounds=$(rounds_of 12 100)
    for ((n = 0; ; n++)); do
        [ ! -e stop ] || break
        "write_$1" "v$((n % 3))"
        ((n != rounds)) || : >enough
        nap 0.01
    done
    "write_$1" v1
}

# reads_beside WAY WHOLE TEXT: each answer is a whole version or a loud error, and the last version
# arrives. The writer goes on until six answers have come, and WHOLE whole ones.
reads_beside() {
    local writer answer whole=0 loud=0 wrong=0
    rm -f enough stop
    keep_writing "$1" &
    writer=$!
    while process_runs $writer && { [ ! -e enough ] || ((whole + loud + wrong < 6 || whole < $2)); }; do
        case $(answer_of "$3") in
        v?) whole=$((whole + 1)) ;;
        loud) loud=$((loud + 1)) ;;
        *) wrong=$((wrong + 1)) ;;
        esac
    done
    : >stop
    wait $writer
    ((loud + wrong == 0)) || note "beside a writer ${1/_/ }: $whole whole, $loud loud, $wrong wrong"
    same "wrong answers beside a writer ${1/_/ }" $wrong 0
    answer=$(answer_of "$3")
    same "the answer after a writer ${1/_/ }" "$answer" v1
}

# reads TEXT: the piece of shell prints the file $1, or fails. ext4 gives torn answers beside a writer
# in place, so only quorumfs meets that one.
reads() {
    make_versions 8 5000 300000
    : >empty
    reads_at_rest "$1"
    if [ -n "${STATS_FIRST:-}" ]; then
        make_versions 70000 70000 70000
        write_by_rename v0
    fi
    reads_beside by_rename 3 "$1"
    on_peer || [ -n "${MAPS:-}" ] || reads_beside in_place 0 "$1"
    echo "beside a writer: whole or loud"
}

# stats_first JOB [ARGUMENT...]: for a program that goes by a size that it has taken before the open,
# or before another fstat. That cuts its answers on ext4 too, so the writer keeps the size.
stats_first() { STATS_FIRST=1 "$@"; }

# maps JOB [ARGUMENT...]: for a program that maps the file. See "Mapped files" in quorumfs(5).
maps() {
    note "not run beside a writer in place: it maps the file, which can then be torn, as on ext4"
    MAPS=1 "$@"
}

# copies TEXT: the piece of shell copies the file $1 to $2. That is out of the tree, into it, and within it.
copies() {
    reads "rm -f copy; set -- \"\$1\" \"\$W/copy\"; { $1; } >&2 && cat copy"
    shell "$1" "$W/v2" "$A/in" >&2
    cmp v2 "$B/in"
    shell "$1" "$B/in" "$B/within" >&2
    cmp v2 "$A/within"
    stat -c 'into the tree and within it: %s bytes, mode %a' "$A/in" "$A/within" | uniq
}

# ---- Serving ------------------------------------------------------------------------------------

CURL='curl -q --fail --silent --show-error --noproxy 127.0.0.1'

listens_or_ended() { ! port_is_free "$PORT" || has_ended "$1"; } # listens_or_ended PID

# start_server TEXT: the piece of shell runs a server for the directory $1, on the port $2 of 127.0.0.1.
# PORT is set to that port.
start_server() {
    local server
    PORT=$(api_port)
    spawn bash -c "$1" bash "$A" "$PORT"
    server=$!
    wait_until 20 listens_or_ended $server
    process_runs $server
}

# serves TEXT: as for start_server, and it is a web server.
serves() {
    start_server "$1"
    reads "$CURL http://127.0.0.1:$PORT/f"
}

# ---- Editing ------------------------------------------------------------------------------------

shows() { wait_until 20 grep -aqF -- "$1" screen || { cat -v screen >&2 && false; }; }

type_keys() { printf %b "$1" >&"$keyboard"; }

# edit_once MEANWHILE TEXT INSERT SAVE QUIT [QUESTION ANSWER]: see `edits`.
edit_once() {
    local keyboard editor
    echo 'workers = 4' >"$B/workers"
    chmod 640 "$B/workers"
    touch -d 2020-01-01 "$B/workers" # some editors compare only whole seconds
    rm -f keys screen
    mkfifo keys
    exec {keyboard}<>keys
    # shellcheck disable=SC2016 # the inner shell expands it
    TERM=vt100 SHELL=/bin/sh spawn sh -c 'exec script -qefc "$0" /dev/null <keys >screen' \
        "stty rows 24 cols 200; set -- $A/workers; $2"
    editor=$!
    shows workers
    type_keys "$3"
    shows '{'
    echo "while it is open: $(names_in "$B")"
    "$1"
    type_keys "$4"
    if [ "$1" != true ] && [ $# -gt 5 ]; then
        shows "$6"
        type_keys "$7"
    fi
    wait_until 20 grep -q '{' "$B/workers"
    type_keys "$5"
    wait $editor
    echo "saved: $(cat "$B/workers"), mode $(stat -c %a "$B/workers"), files: $(names_in "$B")"
}

names_in() { find "$1" -mindepth 1 -printf '%P\n' | LC_ALL=C sort | paste -sd ' '; }

change_workers() { echo 'workers = 8' >"$B/workers"; }

# edits TEXT INSERT SAVE QUIT [QUESTION ANSWER]: the piece of shell opens the file $1 in an editor, on
# a terminal. The keys INSERT put a "{" before its text. The second time, another member changes the
# file before the keys SAVE, and an editor that notices this has to ask QUESTION.
edits() {
    edit_once true "$@"
    edit_once change_workers "$@"
}

# ---- Locking ------------------------------------------------------------------------------------

count_under_lock() { # count_under_lock TEXT DIRECTORY
    for _ in $(seq "$(rounds_of 3 50)"); do
        shell "$1" "$2/lock" "n=\$(cat $2/count) && echo \$((n + 1)) >$2/count"
    done
}

# locks WAIT TRY: both pieces of shell run the shell command $2 under the lock $1. TRY does not wait.
locks() {
    local holder counter
    status_of "a free lock" shell "$2" "$A/lock" 'touch free'
    [ -e free ] || return 1

    mkfifo release
    spawn bash -c "$1" bash "$A/lock" 'touch held && cat release'
    holder=$!
    wait_until 20 test -e held
    status_of "a lock that another member holds" shell "$2" "$B/lock" 'touch twice'
    absent twice
    : >release
    wait $holder

    echo 0 >"$A/count"
    count_under_lock "$1" "$A" >&2 &
    counter=$!
    count_under_lock "$1" "$B" >&2
    wait $counter
    same "the count" "$(cat "$A/count")" $((2 * $(rounds_of 3 50)))
    echo "no update is lost"
}
