# shellcheck shell=bash
# What the tests of Kubernetes and of compose share. Their tests tell one story, in their order.
# A writer publishes versions all the time, and notes each write that was acknowledged.

EXAMPLES=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../examples" && pwd)

# shellcheck disable=SC2086 # WHERE has words
cluster() { within 400 "$EXAMPLES/container/cluster.sh" ${WHERE:-} "$@" </dev/null; }

begin_chapter() { [ ! -e "$WORLD/failed" ] || skip "an earlier test has failed"; }

write_version() { # write_version DIR VERSION
    mkdir -p "$1/more"
    echo "$2" | tee "$1/site.conf" >"$1/more/other.conf"
}

publish_version() { # publish_version VERSION [OPTION...]
    write_version "$WORLD/conf" "$1"
    cluster publish "$WORLD/conf" conf "${@:2}"
}

# A test may replace these three.
publish_busy() { cluster publish "$WORLD/busy" conf; }
write_ledger() { cluster run sh -c "mkdir -p ledger && echo $1 > ledger/$1 && sync ledger/$1"; }
read_ledger() { cluster run find ledger -type f -exec cat {} +; }

write_all_the_time() {
    local n
    while [ -e "$WORLD/writes" ]; do
        n=$(date +%s%N)
        write_version "$WORLD/busy" "$n"
        publish_busy || true
        ! write_ledger "$n" || echo "$n" >>"$WORLD/acknowledged"
        sleep 0.5 # leaves the processors to the nodes
    done
}

start_writer() {
    touch "$WORLD/writes" "$WORLD/acknowledged"
    (flock 9 && write_all_the_time) 9>"$WORLD/writer" </dev/null >>"$WORLD/writer.log" 2>&1 3>&- &
    disown
    writer_goes_on
}

stop_writer() {
    rm -f "$WORLD/writes"
    within 500 flock "$WORLD/writer" true
}

has_more_writes_than() { (($(wc -l <"$WORLD/acknowledged") > $1)); }
writer_goes_on() { wait_until 60 has_more_writes_than $(($(wc -l <"$WORLD/acknowledged") + 1)); }

# nothing_is_lost FILE: the tree has all writes of that list.
nothing_is_lost() {
    local wanted there
    wanted=$(sort "$1")
    there=$(read_ledger | sort)
    [ -n "$wanted" ] || fail "no write was acknowledged"
    same "lost writes" "$(comm -23 <(echo "$wanted") <(echo "$there"))" ""
}

has_three_voters() { [[ $(cluster status) == *": healthy, "*"1 more voter may fail"* ]]; }

all_is_well() {
    wait_until 60 has_three_voters
    writer_goes_on
    nothing_is_lost "$WORLD/acknowledged"
}
