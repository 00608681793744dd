# bats 1.8 notes the call stack before each command, in case that it fails. This takes a third of the
# time of short tests, and most of that of loops. Here the stack is noted when a command has failed.
# Whether a test passes does not depend on it. `bats --trace` has the original.

if [[ ${BATS_VERSION:-} == 1.8.* && ${BATS_TRACE_LEVEL:-0} == 0 ]]; then
    bats_debug_trap() { trap - DEBUG; }

    get_mills_since_epoch() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); } # the original starts date(1)

    bats_error_trap() {
        bats_check_status_from_trap
        [ -n "$BATS_DEBUG_LAST_STACK_TRACE_IS_VALID" ] || bats_capture_stack_trace
        BATS_DEBUG_LAST_STACK_TRACE_IS_VALID=1
    }
fi
