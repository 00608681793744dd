# shellcheck shell=bash
# Mounts the disks of disks.py. The working directory is $QFS_ROOT, with the folders images and
# shown. DISK_OPTIONS has more options for mount.

disks() { /usr/bin/python3 -B "$QFS_LIB/../power/disks.py" "$@" 3>&-; }

plug_in() { # plug_in FOLDER: mounts each image there on a directory of that name
    local image
    for image in images/d?; do
        mkdir -p "${image##*/}"
        mount -o "loop${DISK_OPTIONS:+,$DISK_OPTIONS}" "$1/${image##*/}" "${image##*/}"
    done
}

unplug() {
    local image
    for image in images/d?; do unmount "$QFS_ROOT/${image##*/}"; done
}

recording_begins() {
    disks record "$QFS_ROOT"/{images,shown,record,state} &
    recorder=$!
    wait_until 10 mounted "$QFS_ROOT/shown"
    plug_in shown
}

recording_ends() {
    unplug
    unmount "$QFS_ROOT/shown"
    wait "$recorder"
}
