# shellcheck shell=bash
# Builds server.go as $QFS_ROOT/server.
build_server() {
    [ -e "$QFS_ROOT/server" ] || GOCACHE=$QFS_TESTBIN/../go-cache \
        go build -o "$QFS_ROOT/server" "$BATS_TEST_DIRNAME/server.go"
}
