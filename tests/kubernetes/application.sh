#!/bin/bash
# application.sh DIR: reads its two files again and again, and prints each version with the time.
# A line that begins with BAD tells of a file that was missing, empty or of another version.
seen=''
trap exit TERM
while :; do
    first='' other='' again=''
    read -r first <"$1/site.conf"
    read -r other <"$1/more/other.conf"
    read -r again <"$1/site.conf"
    if [[ -z $first || -z $other || -z $again || ($first = "$again" && $other != "$first") ]]; then
        echo "BAD $HOSTNAME read \"$first\", \"$other\" and \"$again\""
    elif [ "$first" != "$seen" ]; then
        seen=$first
        echo "$seen $HOSTNAME $EPOCHREALTIME"
    fi
    sleep 0.05
done
