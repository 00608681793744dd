# awk -f expand.awk TABLES PAGE: prints the page with new tables. TABLES is the output of tables.awk.
# Its passages replace what stands between "<!-- generated: NAME... -->" and "<!-- end -->".

function fail(reason) {
    print FILENAME ": " reason >"/dev/stderr"
    exit 1
}

NR == FNR { passage[$1] = passage[$1] substr($0, length($1) + 2) "\n"; next }

/^<!-- generated: .* -->$/ {
    if (is_generated) exit
    is_generated = 1
    print $0 "\n"
    for (i = 3; i < NF; i++) {
        if (!($i in passage)) {
            is_generated = 0
            fail("the program's tables have no \"" $i "\"")
        }
        sub(/^\n/, "", passage[$i])
        print passage[$i]
    }
}

$0 == "<!-- end -->" { is_generated = 0 }

!is_generated { print }

END { if (is_generated) fail("a generated passage lacks its line <!-- end -->") }
