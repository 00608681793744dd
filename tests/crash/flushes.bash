# shellcheck shell=bash
# For the tests that watch flushes, or let them fail.

# traced ARGUMENT...: strace writes the file `calls`. LeakSanitizer does not work under it.
traced() { ASAN_OPTIONS=$ASAN_OPTIONS:detect_leaks=0 within 60 strace -y -o calls "$@" 3>&-; }

# each_flush_fails CALL JUDGE COMMAND...: each such call fails in turn, and the directory `work` is
# put back before each run. JUDGE gets the exit status and the path that was not flushed. The file
# `said` has the output. SQLite's own flushes are calls of fdatasync.
each_flush_fails() {
    local n status path
    cp -a work start
    for ((n = 1; ; n++)); do
        status=0
        traced -e "trace=$1" -e "inject=$1:error=EIO:when=$n" "${@:3}" >said 2>&1 || status=$?
        path=$(sed -En 's/.*<(.*)>.*INJECTED.*/\1/p' calls)
        [ -n "$path" ] || break
        echo "$1 $n of $path: status $status: $(<said)"
        "$2" "$status" "${path#"$PWD/"}"
        rm -r work
        cp -a start work
    done
    rm -r start
    same "exit status without a failure ($(<said))" "$status" 0
    ((n > 1)) || fail "no $1 was seen"
}
