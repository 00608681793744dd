#!/bin/bash
# patch_day_jobs.sh JOB: what runs on each machine of patch_day.py. All machines share /srv/shared.
cd /srv/shared || exit

# A lock of the local kernel is the judge. The job runs for as long as `chosen` names its machine,
# and takes a second to clean up after SIGTERM.
night() {
    exec 8>judge
    flock -n 8 || echo "$HOSTNAME" >>overlaps
    trap 'sleep 1; exit' TERM
    echo "$HOSTNAME" >holder
    sleep 0.3
    while [ "$(<chosen)" = "$HOSTNAME" ]; do sleep 0.2; done
}

# Like most scripts, it trusts the status of echo.
echos() {
    local began
    while sleep 0.2; do
        began=$EPOCHREALTIME
        echo "$began" >>"/mnt/q/echos/$HOSTNAME"
        # shellcheck disable=SC2320 # that status is meant
        echo "$began $EPOCHREALTIME $?" >>"echos.$HOSTNAME"
    done
}

case $1 in
    cron) while sleep 0.2; do flock /mnt/q/night.lock "$0" night; done ;;
    night) night ;;
    echos) echos ;;
    watch) exec inotifywait -m -e close_write --format %f /mnt/q/news >/run/heard 2>&1 ;;
    # A service that is slow to stop: the shutdown lasts until another machine has the lock.
    slow) until [[ $(<holder) == host* && $(<holder) != "$HOSTNAME" ]]; do sleep 0.2; done ;;
esac
