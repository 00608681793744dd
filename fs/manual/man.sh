#!/bin/bash
# man.sh LOWDOWN VERSION SOURCE PAGE: makes a man page of a Markdown file of this folder.
#
# The first line of SOURCE is "# NAME(SECTION): SUMMARY". A link to another page names that page:
# "[a lease](tree.md#leases)" becomes "a lease (see quorumfs(5))", and
# "see [Limits](tree.md#limits)" becomes "see Limits in quorumfs(5)".
set -euo pipefail
export LC_ALL=C
lowdown=$1 version=$2 source=$3 page=$4
here=$(dirname "$0")
title='^# ([a-z-]+)\(([1-8])\): (.+)$'

links=
for other in "$here"/*.md; do
    [[ $(head -n 1 "$other") =~ $title ]] || continue
    file=${other##*/} target="${BASH_REMATCH[1]}(${BASH_REMATCH[2]})"
    links+="s/\]\($file#[^)]*\)|[^)]\]\($file\)/& (see $target)/g;"
done
links+='s/([Ss]ee( also)? \[[^]]*\]\([^)]*\)) \(see ([a-z-]+\([1-8]\))\)/\1 in \3/g'

if ! [[ $(head -n 1 "$source") =~ $title ]]; then
    echo "$source: the first line is not \"# NAME(SECTION): SUMMARY\"" >&2
    exit 1
fi
name=${BASH_REMATCH[1]} section=${BASH_REMATCH[2]} summary=${BASH_REMATCH[3]}
# The date is that of the newest release, so every build gives the same bytes.
date=$(date -u +%F -d "$(sed -n '/^ -- /{s/.*>  //p;q}' "$here/../package/changelog")")

{
    cat <<END
'\\" t
.TH ${name^^} $section $date "quorumfs $version"
.nr HY 0
.ds AD l
.nh
.ad l
.\\" Hyphens and quotes that are copied from the screen have to be those of ASCII.
.if '\\*[.T]'utf8' .char - \\N'45'
.if '\\*[.T]'utf8' .char ' \\N'39'
.if '\\*[.T]'utf8' .char \` \\N'96'
.SH NAME
$name \\- $summary
END
    # A link becomes bold text here, since lowdown 2 writes macros for it, which a table cannot hold.
    sed -E -e 1d -e '/^<!-- .* -->$/d' -e "$links" -e '/^## /s/.*/\U&/' "$source" |
        sed -zE 's/\[([^][]+)\]\([^)]+\)/__\1__/g' |
        "$lowdown" -tman --out-no-smarty --nroff-nolinks --parse-no-metadata --parse-no-autolink \
            --parse-no-super --parse-no-intraemph --parse-no-deflists -Mshiftheadinglevelby=-1 |
        awk -f "$here/layout.awk"
} >"$page.new"
mv "$page.new" "$page"
