#!/usr/bin/env bats
# The commands of the pages on tokens and followers print what the pages show, apart from the numbers
# of revisions. Those behind "$" run as a user without privileges, who sees no mount.
# shellcheck disable=SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands
load parts

setup_file() { cluster_file 1 && allow_log 'parts: |control: '; }
teardown_file() { cluster_file_end; }
setup() { enter_parts_test; }
teardown() { leave_parts_test; }

without_revisions() { sed -E 's/(revision|rollback nginx) [0-9]+/\1 N/g'; }

# type_sections PAGE FROM UNTIL: types the transcripts between these two headings.
type_sections() {
    local shown line
    # shellcheck disable=SC2016
    shown=$(sed -n "/^## $2/,/^## $3/p" "$BATS_TEST_DIRNAME/../../fs/manual/$1.md" | sed -n '/^```console/,/^```/{/^```/!p}')
    [ -n "$shown" ]
    while IFS= read -r -u 4 line; do
        echo "$line"
        if [[ $line = 'host1# '* ]]; then
            eval "${line#* } --mount '$M1'" && chown 54321 ./*.token
        else
            line=${line#* }
            eval "${line/#quorumfs/HOME=$S stranger}" && chown -R 54321 .
        fi || echo "exit status $?"
    done 4< <(grep -E '^[a-z0-9]+[#$] ' <<<"$shown") &>printed
    diff <(without_revisions <<<"$shown") <(without_revisions <printed)
}

@test "a checkout is published, followed and undone, and its token is rotated" {
    git init -q conf
    echo 'listen 80;' >conf/site.conf
    type_sections tokens Create Have
    type_sections follow Copy Keep
    quorumfs token create web --read nginx -o web.token --mount "$M1"
    chown 54321 web.token
    start_stranger follow nginx live --token-file web.token --check 'grep -q listen site.conf'
    wait_until 60 eval "quorumfs rollout '$M1/nginx' | grep '1 runs it'"
    quorumfs token revoke web7 --mount "$M1"
    type_sections tokens Have See
}
