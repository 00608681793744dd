#!/bin/bash
# faketime.sh ARGUMENT...: runs $QFS_PROGRAM with a wall clock that is off by what the file
# $FAKETIME_TIMESTAMP_FILE says. The other clocks and the times of files stay right.
set -eu
library=$(compgen -G '/usr/lib/*/faketime/libfaketime.so.1') ||
    { echo "error: libfaketime is missing: apt-get install libfaketime" >&2 && exit 1; }
export FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0
export NO_FAKE_STAT=1
# A sanitizer has to be loaded first. Its allocator must not ask for the time, since libfaketime
# allocates memory in its first call.
sanitizer=$(ldd "$QFS_PROGRAM" | awk '/lib[at]san/ { print $3 }')
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:allocator_release_to_os_interval_ms=-1
# libfaketime leaves these behind when it is killed.
echo "/dev/shm/faketime_shm_$$ /dev/shm/sem.faketime_sem_$$" >>"$QFS_ROOT/faketime-files"
LD_PRELOAD="$sanitizer $library" exec "$QFS_PROGRAM" "$@"
