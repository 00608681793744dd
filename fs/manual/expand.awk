# awk -f expand.awk TABLES PAGE...: prints the pages. A line that ends with
# "<!-- generated: NAME... -->" is replaced by these passages of TABLES, which tables.sh has written.

NR == FNR { passage[$1] = passage[$1] substr($0, length($1) + 2) "\n"; next }

sub(/.*<!-- generated: /, "") {
    for (i = 1; i < NF; i++) {
        if (!($i in passage)) {
            print FILENAME ": the program's tables have no \"" $i "\"" >"/dev/stderr"
            exit 1
        }
        print passage[$i]
    }
    next
}

{ print }
