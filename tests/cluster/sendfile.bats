#!/usr/bin/env bats
# Programs that use sendfile(2) get one whole version, beside writers on their machine and another.
load ../lib/harness
load ../lib/cluster
setup_file() { cluster_file 3; }
teardown_file() { cluster_file_end; }
setup() { enter_cluster_test; }
teardown() { leave_cluster_test; }

sendfile() { # sendfile ACTION AMOUNT
    mkdir "$M1/$T"
    within 3400 python3 "$BATS_TEST_DIRNAME/sendfile.py" "$@" "$QFS_ROOT" "$M1/$T" "$M2/$T" >&3
}

@test "busybox, Python, cp and nginx copy and serve no content that nobody wrote" {
    needs_calls
    sendfile check "$(rounds_of 320 40000)"
}

# bats test_tags=timed
@test "so do libc++ and uWSGI, mostly: a table says how often each program fails" {
    needs_calls
    clang++ -std=c++20 -stdlib=libc++ -o "$QFS_ROOT/copy_file" "$QFS_LIB/../real/copy_file.cpp"
    sendfile table "${QFS_SECONDS:-10}"
}
