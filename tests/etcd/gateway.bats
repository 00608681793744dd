#!/usr/bin/env bats
# The JSON gateway: the forms that it reads, and the one that it writes.

load ../lib/harness
load ../lib/cluster
load ../lib/api

setup_file() { api_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    KEY=$(printf %s "${T#"$MNT"}/key" | base64)
}
teardown() { leave_test; }

headless() { sed -E 's/"header":\{[^}]*\},?//g'; }

@test "64-bit numbers are strings, and what is zero is left out" {
    local r
    printf '\xfb\xff' >key
    r=$(rev)
    [[ $(post kv/range "{\"key\":\"$KEY\"}") =~ ^\{\"header\":\{\"cluster_id\":\"[0-9]+\",\"member_id\":\"1\",\"revision\":\"$r\",\"raft_term\":\"[0-9]+\"\}, ]]
    same "a key" "$(post kv/range "{\"key\":\"$KEY\"}" | headless)" \
        "{\"kvs\":[{\"key\":\"$KEY\",\"create_revision\":\"$r\",\"mod_revision\":\"$r\",\"version\":\"1\",\"value\":\"+/8=\"}],\"count\":\"1\"}"
    same "no key" "$(post kv/range '{"key":"bm9uZQ=="}' | headless)" '{}'
}

@test "names, numbers, enums and base64 are read in all their forms" {
    local compare
    get /v3beta/kv/put -d "{\"key\":\"${KEY//=/}\",\"value\":\"-_8\",\"lease\":null,\"x\":{\"y\":[1]}}"
    holds key '\xfb\xff'
    for compare in "\"target\":\"MOD\",\"mod_revision\":$(rev)" "\"target\":2,\"modRevision\":\"$(rev)\"" \
        "\"target\":2,\"mod_revision\":$(rev)0e-1"; do
        same "$compare" "$(post kv/txn "{\"compare\":[{\"key\":\"$KEY\",$compare}],
            \"success\":[{\"requestRange\":{\"key\":\"$KEY\",\"countOnly\":true}}]}" | headless)" \
            '{"succeeded":true,"responses":[{"response_range":{"count":"1"}}]}'
    done
}

@test "an error has etcd's code and text, and a status of HTTP" {
    local text='etcdserver: key is not provided' version
    for version in --http1.1 --http2-prior-knowledge; do
        same "an empty body" "$(post kv/put '' $version -w ' %{http_code}')" \
            "{\"error\":\"$text\",\"code\":3,\"message\":\"$text\"} 400"
    done
    has "$(post kv/put "{\"key\":\"$KEY\",\"lease\":7}" -w ' %{http_code}')" 'lease not found"} 404'
    has "$(post kv/put '{"key":"a b"}')" '\"key\" is \"a b\", but has to be a string in base64'
    has "$(post kv/range "{\"key\":\"$KEY\",\"limit\":15e-1}")" 'has to be a whole number'
    has "$(post watch "{\"create_request\":{\"key\":\"$KEY\"}} [")" \
        '{"error":{"code":3,"grpc_code":3,"http_code":400,"message":"quorumfs: '
}

@test "a refusal over HTTP/2 waits for the body, unless that goes on and on" { rude late_body; }

@test "a large value goes in and comes out" {
    head -c 1000000 /dev/urandom >"$S/value"
    printf '{"key":"%s","value":"%s"}' "$KEY" "$(base64 -w0 "$S/value")" >"$S/put"
    post kv/put "@$S/put" -H 'Expect: 100-continue' --expect100-timeout 600
    cmp key "$S/value"
    post kv/range "{\"key\":\"$KEY\"}" | sed 's/.*"value":"\([^"]*\)".*/\1/' | base64 -d | cmp - "$S/value"
}

@test "a stream takes several objects, and gives a chunk for each message" {
    local line='{"result":{"ID":"5"}}' said
    same "two keepalives" "$(post lease/keepalive '{"ID":5} {"ID":"5"}' | headless)" "$line"$'\n'"$line"
    said=$(post lease/keepalive '{"ID":5}' | wc -c)
    same "the chunks" "$(post lease/keepalive '{"ID":5}{"ID":5}' --raw | grep -v result | tr -d '\r' | xargs)" \
        "$(printf '%x %x 0' "$said" "$said")"
}

@test "a watch tells of a file, until its client leaves" {
    local watcher
    curl -q -sN --noproxy '*' "$ETCD/v3/watch" -d "{\"create_request\":{\"key\":\"$KEY\"}}" >"$S/said" 3>&- &
    watcher=$!
    wait_until 5 grep -q '"created":true' "$S/said"
    put key one
    rm key
    wait_until 5 grep -q '"type":"DELETE"' "$S/said"
    grep -q '"events":\[{"kv":{.*"value":"b25l"' "$S/said"
    kill $watcher
    becomes "open calls" 0 api_metric calls
}
