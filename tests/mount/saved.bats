#!/usr/bin/env bats
# Requirements, key files and certificates as people save them: read right, or refused by name.
load ../lib/harness
setup_file() { mount_file && allow_log 'a write was refused'; }
teardown_file() { unmount_file; }
setup() { enter_test; }
teardown() { leave_test; }

# ---- require ----

# outcome TEXT: of a transaction with that requirement. printf escapes; %s is a file that exists.
outcome() {
    local txn=$MNT/.quorum/txn/saved
    [ -e conf ] || echo v >conf
    mkdir "$txn"
    # shellcheck disable=SC2059
    printf "$1" "${T#"$MNT"/}/conf" >"$S/require"
    if cat "$S/require" >>"$txn/require"; then
        echo >"$txn/commit" || true
        cut -d' ' -f1 "$txn/status"
    else
        cat "$MNT/.quorum/why"
    fi 2>/dev/null
    rmdir "$txn"
}

refused_as() { [[ $(outcome "$1") == *"$2"* ]] || fail "$1: expected '$2', seen '$(outcome "$1")'"; }

@test "a requirement guards with CRLF, a byte order mark, empty lines and comments" {
    same CRLF "$(outcome 'absent %s\r\n')" conflict
    same "all of them" "$(outcome '\357\273\277# guard\r\n\r\n  \nabsent %s\r\n\r\n')" conflict
    same "one that holds" "$(outcome 'version %s = 1\r\n')" committed
}

@test "what may not be meant as a part of the path is refused by name, but not in quotes" {
    refused_as "absent '%s'\n" 'other quotes'
    refused_as 'absent \342\200\234%s\342\200\235\n' 'other quotes'
    refused_as 'absent %s\302\240\n' 'no-break or invisible space'
    refused_as 'absent a\r%s\n' 'control character outside of double quotes at "a\x0d'
    refused_as '# a comment\rabsent %s\r' 'no requirement'
    refused_as '\377\376a\0%.0s' UTF-16
    same "in quotes" "$(outcome 'absent "%s\302\240"\n')" committed
}

# ---- --key ----

cluster_of() { # cluster_of FILE [OPTION...]: the id of the cluster that init makes with this key file
    rm -rf "$S/data"
    "$QUORUMFS" init "$S/data" --id 1 --cluster 127.0.0.1:1 --key "$@" >"$S/said" &&
        grep '^cluster' "$S/said"
}

@test "a key file makes the same cluster however it was saved" {
    local id
    id=$(cluster_of "$S/made")
    { printf '\357\273\277 '; tr '[:lower:]' '[:upper:]' <"$S/made" | fold -w 30; } |
        sed 's/$/\r/' >"$S/saved"
    same cluster "$(cluster_of "$S/saved")" "$id"
}

@test "of a secret of one's own every byte counts, as in earlier releases, and a mark is named" {
    local id
    echo 'a passphrase with Blanks and Capitals' >"$S/own"
    # The id also has the settings in it. These are those of release 0.3.0.
    id=$(cluster_of "$S/own" --retain revisions:100000,bytes:2G)
    same cluster "${id:0:40}" 'cluster 7279ad76956ad88feead63ba91ebe8dd'
    { printf '\357\273\277'; cat "$S/own"; } >"$S/saved"
    [[ $(cluster_of "$S/saved" 2>&1) == *'has a byte order mark'* ]]
}

@test "a key file that is cut, changed or in UTF-16 is refused" {
    cluster_of "$S/key"
    head -c 50 "$S/key" >"$S/cut"
    fails_with 'is truncated or changed' cluster_of "$S/cut"
    sed 's/-0/-1/; t; s/-./-0/' "$S/key" >"$S/changed"
    fails_with 'is truncated or changed' cluster_of "$S/changed"
    iconv -t UTF-16 "$S/key" >"$S/wide"
    fails_with UTF-16 cluster_of "$S/wide"
}

@test "a key in place of its file is refused, and not printed" {
    cluster_of "$S/key"
    cd "$S"
    fails_with 'takes the name of a file' cluster_of "$(<key)"
    same "lines with the key" "$(cluster_of "$(<key)" 2>&1 | grep -cFf key)" 0
    fails_with 'takes the name of a file' cluster_of "./$(<key)"
    cluster_of qfskey1-prod
    [ -s qfskey1-prod ]
}

# ---- Certificates ----

certificate() { # certificate NAME [KEY]: $S/NAME.pem and .key, signed by itself
    openssl req -x509 -newkey "${2:-ed25519}" -nodes -subj "/CN=$1" -days 2 \
        -keyout "$S/$1.key" -out "$S/$1.pem" 2>/dev/null
}
init_with() { rm -rf "$S/data" && "$QUORUMFS" init "$S/data" --closed yes "$@"; }

@test "certificates that are indented, trusted or run together are all read" {
    certificate a
    openssl x509 -in "$S/a.pem" -trustout -addtrust serverAuth >"$S/trusted.pem"
    init_with --tls-ca "$S/trusted.pem"
    sed 's/^/    /' "$S/a.key" | tr '\n' '\r' >"$S/both.pem"
    printf %s "$(cat "$S/a.pem")" "$(cat "$S/a.pem")" >>"$S/both.pem"
    init_with --tls-cert "$S/both.pem"
}

@test "a damaged, surplus, weak or UTF-16 certificate is refused by name" {
    certificate a
    { cat "$S/a.pem"; sed '2s/^..../AAAA/' "$S/a.pem"; cat "$S/a.pem"; } >"$S/damaged.pem"
    fails_with 'damaged.pem" is damaged: only 1 of 3' init_with --tls-ca "$S/damaged.pem"
    cat "$S"/a.{key,pem,pem,pem,pem,pem,pem} >"$S/six.pem"
    fails_with 'has 6 certificates' init_with --tls-cert "$S/six.pem"
    iconv -t UTF-16 "$S/a.pem" >"$S/wide.pem"
    fails_with UTF-16 init_with --tls-ca "$S/wide.pem"
    certificate weak rsa:512
    fails_with "OpenSSL refuses certificate 1 of \"$S/weak.pem\"" \
        init_with --tls-cert "$S/weak.pem" --tls-key "$S/weak.key"
}
