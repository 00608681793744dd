# Adjusts what lowdown writes, so that it reads well in 80 columns. lowdown gives all columns of a
# table one width and a box, sets code in a font that terminals lack, and does not indent examples.

BEGIN { SHORT_CELL = 32 } # a cell of up to so many characters is never wrapped

{ gsub(/\\f(C|\(C[BR]|\[C[BR]\])/, "\\fB") }

# A heading stands on the line of its macro, where tools look for it.
/^\.S[HS]$/ { heading = $0; next }
heading { print heading " " $0; heading = ""; next }

$0 == ".EX" { print ".RS 4"; print; next }
$0 == ".EE" { print; print ".RE"; next }

# On a terminal, .ne makes the page long enough, so that no page break falls into the table.
$0 == ".TS" { print ".PP\n.if n .ne 200"; print; part = "options"; next }
$0 == ".TE" { part = "" }
part == "options" { print "tab(|);"; part = "format"; next }

# The last column takes the room that is left.
part == "format" {
    if (sub(/\.$/, "x.")) { part = "cells"; rows = 0 } else $0 = $0 "x"
    print
    next
}

part == "cells" {
    if ($0 == "T{") {
        row = cell = ""
    } else if ($0 == "T}|T{") {
        row = row (is_short(cell) ? cell : block(cell)) "|"
        cell = ""
    } else if ($0 == "T}") {
        print row block(cell)
        if (++rows == 1) print "_"
    } else {
        cell = cell (cell == "" ? "" : " ") $0
    }
    next
}

{ print }

function is_short(text) {
    gsub(/\\f./, "", text)
    return length(text) <= SHORT_CELL && text !~ /\|/
}

function block(text) { return "T{\n" text "\nT}" }
