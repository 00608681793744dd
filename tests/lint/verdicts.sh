#!/bin/bash
# verdicts.sh SOURCE: tests/run.sh and the hunt say "passed" only if that is true.
#
# They run on a small project without a compiler. Each of its tests runs the shell text in STEP.
# shellcheck disable=SC2016 # those tests expand it
set -euo pipefail
unset BUILD_DIR JOBS TESTS PRESETS "${!GIT_@}"
tmp=$(mktemp -d)
trap 'rm -r "$tmp"' EXIT
cd "$1"
cp --parents CMakePresets.json tests/{run.sh,hunt.py,expected-skips,lib/skips.sh,releases/stored/versions} "$tmp"
cd "$tmp"

# Nothing is installed, fetched or mounted.
for script in examples/quickstart fs/package/libraft \
    tests/{etcd/newer,guest/kernel,guest/root,lib/{release,unpacked,userland},services/container}; do
    install -D /bin/true "$script.sh"
done
mkdir -p build/toolchain/bin
ln -st build/toolchain/bin "$(command -v cmake)" "$(command -v ctest)"
echo 'why_no_mounts() { :; }; dpkg-query() { echo installed; }' >tests/lib/machine.bash

cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(verdicts NONE)
enable_testing()
function(add_tests label)
    foreach(name IN LISTS ARGN)
        add_test(NAME ${name} COMMAND sh -c "eval \"$STEP\"" ${name})
        set_tests_properties(${name} PROPERTIES LABELS ${label} SKIP_RETURN_CODE 77)
    endforeach()
endfunction()
add_tests(unit unit/a)
add_tests(slow slow/a)
# One test for each pattern of RISKS in hunt.py.
add_tests(long power/cuts crash/a cluster/killed cluster/upgrade cluster/rolling sim/three-long
    model/a-long tokens/worlds fault/space cluster/linear-timed cluster/lockstorm fault/gray
    services/patch_day-timed jobs/events cluster/nat-timed cluster/behind-timed cluster/links-timed
    cluster/linear-one-old releases/again real/long real/patroni-timed)
END
export GIT_CONFIG_GLOBAL=/dev/null
git init -q
git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m first

ends() { # ends STATUS PATTERN ARGUMENT of run.sh...: one of the last lines matches
    local status=0
    tests/run.sh "${@:3}" >said 2>&1 || status=$?
    if [ "$status" != "$1" ] || ! grep -Eq -- "$2" <<<"$(tail -n 5 said)"; then
        cat said
        echo "line ${BASH_LINENO[0]}: expected the status $1 and \"$2\", seen the status $status"
        exit 1
    fi
}

QFS_CUTS=0 QFS_MIRROR=kept STEP='[ "$QFS_CUTS$QFS_MIRROR" = kept ]' ends 0 'passed in [0-9]+ s$'
TESTS=unit STEP=true ends 0 'only those that match "unit"' ci
TESTS=slow STEP=true ends 1 'no test of this tier'
STEP='exit 77' ends 0 'passed .*; tests skipped: 1$'
TMPDIR=$tmp/none ends 1 'no directory'
JOBS=0 ends 1 'JOBS is "0"'

STEP='echo "# processor time: ${#0}.25 s"' ends 0 '^ +6.2 s  slow/a$' ci
STEP='echo "# processor time: ${#0}.25 s"' ends 0 'the tests took 12 processor seconds' ci

# The second part of CI hides neither a crash nor a skip of the first.
STEP='[ $0 = slow/a ] || kill -KILL $$' ends 1 '[0-9] - unit/a' ci
STEP='if [ $0 = unit/a ]; then echo "ok 1 a # skip odd"; else ctest --test-dir ../asan -N; fi' \
    ends 1 '^unit/a: odd' ci
STEP='[ $0 = slow/a ] || exit 77' ends 1 '^unit/a: no reason is given' ci

# A failure counts behind a line that is cut off, and in spite of a later pass with another seed.
mkdir build/hunt
printf 'cut off' >build/hunt/journal
TESTS=crash STEP='echo $QFS_SEED >seed; false' ends 1 'crash/a .* FAILED' long once
sed -i '$ { p; s/seed=.*/seed=0 0s passed/ }' build/hunt/journal
TESTS=crash STEP='[ $QFS_SEED != $(cat seed) ]' ends 1 'crash/a .* FAILED' long once
TESTS=crash STEP=true ends 0 'failed earlier on this commit: dev crash/a' long once
TESTS=power STEP='echo "ok 1 a # skip no disks"' ends 0 'skipped: no disks' long once
TESTS=tokens STEP='exit 77' ends 1 '0 of 1 tests have passed' long once
TESTS='(' ends 1 'TESTS is not a regular expression' long once

# A pass counts until a source changes, even one that git does not know yet.
TESTS=power STEP=false ends 0 '0 runs' long once
echo new >tests/new.bats
TESTS=power STEP=false ends 1 'power/cuts .* FAILED' long once
rm -rf .git
GIT_CEILING_DIRECTORIES=${tmp%/*} ends 1 'needs a git clone' long once

sed -i '/^add_tests(slow/d' CMakeLists.txt
STEP=true ends 1 'No tests were found' ci
