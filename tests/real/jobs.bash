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
    rounds=$(rounds_of 12 300)
    for ((n = 0; ; n++)); do
        [ ! -e stop ] || break
        "write_$1" "v$((n % 3))"
        ((n != rounds)) || : >enough
        nap 0.01
    done
    "write_$1" v1
}

# reads_beside WAY TEXT: each answer is a whole version or a loud error, and the last version arrives.
reads_beside() {
    local writer answer whole=0 loud=0 wrong=0
    rm -f enough stop
    keep_writing "$1" &
    writer=$!
    while process_runs $writer && { [ ! -e enough ] || ((whole + loud + wrong < 6)); }; do
        case $(answer_of "$2") in
        v?) whole=$((whole + 1)) ;;
        loud) loud=$((loud + 1)) ;;
        *) wrong=$((wrong + 1)) ;;
        esac
    done
    : >stop
    wait $writer
    ((loud + wrong == 0)) || note "beside a writer ${1/_/ }: $whole whole, $loud loud, $wrong wrong"
    same "wrong answers beside a writer ${1/_/ }" $wrong 0
    answer=$(answer_of "$2")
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
    reads_beside by_rename "$1"
    on_peer || reads_beside in_place "$1"
    echo "beside a writer: whole or loud"
}

# stats_first JOB [ARGUMENT...]: for a program that takes the size by name before it opens the file.
# That cuts its answers on ext4 too, so the writer keeps the size.
stats_first() { STATS_FIRST=1 "$@"; }

# copies TEXT: the piece of shell copies the file $1 to $2. That is out of the tree, into it, and within it.
copies() {
    reads "rm -f copy; set -- \"\$1\" \"\$W/copy\"; { $1; } >&2 && cat copy"
    shell "$1" "$W/v2" "$A/in" >&2
    cmp v2 "$B/in"
    shell "$1" "$B/in" "$B/within" >&2
    cmp v2 "$A/within"
    stat -c 'into the tree and within it: %s bytes, mode %a' "$A/in" "$A/within" | uniq
}

# serves TEXT: the piece of shell runs a web server for the directory $1, on the port $2 of 127.0.0.1.
serves() {
    local port
    port=$(api_port)
    spawn bash -c "$1" bash "$A" "$port"
    wait_until 20 listens_or_ended "$port" $!
    reads "curl -q --fail --silent --show-error --noproxy '*' http://127.0.0.1:$port/f"
}

listens_or_ended() { ! port_is_free "$1" || has_ended "$2"; } # listens_or_ended PORT PID
