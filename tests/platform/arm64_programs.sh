#!/bin/bash
# Runs in an arm64 guest: each kind of random programs, the long ones too, beside a tmpfs.
exec bats --print-output-on-failure --timing "$(dirname "$0")/../mount/programs.bats"
