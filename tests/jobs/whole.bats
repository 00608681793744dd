#!/usr/bin/env bats
# The usual calls with which languages read a whole file, beside a writer on another member.
# bats file_tags=slow
load ../lib/harness
load ../lib/cluster
setup_file() { cluster_file 3; }
teardown_file() { cluster_file_end; }

setup() {
    enter_cluster_test
    [[ $BATS_TEST_DESCRIPTION != *large* ]] || export PADDING=140000
    python3 "$BATS_TEST_DIRNAME/whole.py" write "$M1/$T" 3>&- &
    writer=$!
    wait_until 30 test -s "$M2/$T"
}

teardown() {
    kill "$writer"
    wait "$writer" || true
    leave_cluster_test
}

# reads_whole COMMAND...: it gets a file and a count, and prints a line for each of so many reads.
reads_whole() {
    local count
    count=$(rounds_of "${EVERYDAY:-1000}" 10000)
    within 600 "$@" "$M2/$T" "$count" >"$QFS_ROOT/reads"
    python3 "$BATS_TEST_DIRNAME/whole.py" judge "$QFS_ROOT/reads" "$count" >&3
}

@test "Python" {
    reads_whole python3 "$BATS_TEST_DIRNAME/whole.py" read
}

@test "Node, with eight reads at once" {
    reads_whole node -e '
        const fs = require("fs");
        const [path, count] = process.argv.slice(1);
        const ways = [fs.promises.readFile, require("util").promisify(fs.readFile)];
        let left = Number(count);
        async function read() {
            while (left-- > 0)
                console.log((await ways[left % 2](path, "utf8")).replaceAll("\n", " "));
        }
        for (let i = 0; i < 8; i++)
            read();'
}

@test "Java" {
    cat >"$QFS_ROOT/Read.java" <<'END'
import java.nio.file.*;

class Read {
    public static void main(String[] args) throws Exception {
        Path path = Path.of(args[0]);
        for (int i = 0; i < Integer.parseInt(args[1]); i += 2) {
            System.out.println(String.join(" ", Files.readAllLines(path)) + " ");
            System.out.println(Files.readString(path).replace('\n', ' '));
        }
    }
}
END
    reads_whole java "$QFS_ROOT/Read.java"
}

@test "uutils cat" {
    EVERYDAY=300 reads_whole python3 "$BATS_TEST_DIRNAME/whole.py" run "$("$QFS_LIB/userland.sh" uutils)/bin/cat"
}

needs_conda() {
    command -v micromamba >/dev/null || skip "micromamba is missing"
    conda=$("$QFS_LIB/userland.sh" conda)
}

@test "GNU cat 9.11, which splices a large file" {
    needs_conda
    EVERYDAY=300 reads_whole python3 "$BATS_TEST_DIRNAME/whole.py" run "$conda/bin/cat"
}

@test "PowerShell and .NET, which take a shared flock" {
    needs_conda
    cat >"$QFS_ROOT/read.ps1" <<'END'
param($path, [int]$count)
for ($i = 0; $i -lt $count; $i++) {
    switch ($i % 3) {
        0 { ((Get-Content $path) -join " ") + " " }
        1 { [IO.File]::ReadAllText($path).Replace("`n", " ") }
        2 { [Text.Encoding]::ASCII.GetString([IO.File]::ReadAllBytes($path)).Replace("`n", " ") }
    }
}
END
    EVERYDAY=300 HOME=$QFS_ROOT POWERSHELL_TELEMETRY_OPTOUT=1 POWERSHELL_UPDATECHECK=Off \
        DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 reads_whole "$conda/bin/pwsh" "$QFS_ROOT/read.ps1"
}
