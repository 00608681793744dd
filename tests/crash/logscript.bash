# shellcheck shell=bash
# For the tests that run logscript.c.

LOGSCRIPT=$QFS_TESTBIN/../tests/crash/logscript
logscript() { within 60 "$LOGSCRIPT" "$@"; }

# log_is_whole DIR STATE: for our loader, and for that of earlier releases before and after ours.
log_is_whole() {
    rm -rf "$QFS_ROOT/copy"
    cp -a "$1" "$QFS_ROOT/copy" && logscript verify "$1" "$2" "$QFS_ROOT/copy"
}
