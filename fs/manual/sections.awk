# awk -f sections.awk PAGE: prints the passage "sections" for expand.awk: a list with an item for each
# section of the page, in which its subsections follow it.

/^```/ { is_code = !is_code }
is_code || /^## (Description|See also)$/ { next }

/^## / {
    print_item()
    item = "- " link(substr($0, 4))
    separator = ": "
}

/^### / {
    item = item separator link(substr($0, 5))
    separator = "; "
}

END { print_item() }

function print_item() { if (item != "") print "sections " item }

function link(heading, anchor) {
    anchor = tolower(heading)
    gsub(/[^a-z0-9 _-]/, "", anchor)
    gsub(/ /, "-", anchor)
    return "[" heading "](#" anchor ")"
}
