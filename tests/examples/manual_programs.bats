#!/usr/bin/env bats
# The programs of "Write from a program", as the manual has them.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands

setup_file() { cluster_file 2 && allow_log '2 voters'; }
teardown_file() { cluster_file_end; }
teardown() { leave_cluster_test; }

setup() {
    enter_cluster_test
    rm -rf "$M1/app" && mkdir "$M1/app"
}

# block LANGUAGE TEXT MOUNT: the block that has this text, for that mount.
block() {
    awk -v RS='```' -v language="$1" -v text="$2" '$1 == language && index($0, text)' \
        "$QFS_EXAMPLES/../fs/manual/keys.md" | sed "1d; s|/mnt/q|$3|"
}

@test "the compare-and-swap loses no update of four programs on two machines" {
    local mount job jobs=()
    echo 0 >"$M1/app/n"
    for mount in "$M1" "$M1" "$M2" "$M2"; do
        within 120 python3 -c "import errno, pathlib, tempfile
$(block python 'def update' "$mount")
for _ in range(25):
    update('app/n', lambda old: str(int(old) + 1))" 3>&- &
        jobs+=("$!")
    done
    for job in "${jobs[@]}"; do wait "$job"; done
    holds "$M2/app/n" 100
    same 'transactions left' "$(find "$M1/.quorum/txn" "$M2/.quorum/txn" -mindepth 1)" ''
}

play() {
    LC_ALL=C.UTF-8 HOME=$S within 300 ansible-playbook -i host1, -c local \
        -e ansible_python_interpreter=/usr/bin/python3 "$S/play.yml" </dev/null 2>&1 3>&- | cat
    return "${PIPESTATUS[0]}"
}

# bats test_tags=slow
@test "the play is one revision, or none if a task fails" {
    local before
    block yaml hosts: "$M1" >"$S/play.yml"
    echo 'listen {{ 40 * 2 }};' >"$S/site.conf.j2"
    before=$(<"$M1/.quorum/revision")
    fails_with 'does not exist' play
    same 'revision after the failure' "$(<"$M1/.quorum/revision")" "$before"
    echo web1 >"$M1/app/hosts"
    play
    same revision "$(<"$M1/.quorum/revision")" $((before + 2))
    holds "$M2/app/site.conf" 'listen 80;\n'
    holds "$M2/app/hosts" 'web1\nweb3\n'
    quorumfs log "$M1/app" -n 1 | grep -F '# add web3'
    same 'transactions left' "$(ls "$M1/.quorum/txn")" ''
}
