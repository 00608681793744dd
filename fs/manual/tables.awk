# Makes Markdown of the commands, settings and metrics in preprocessed C. Each line of the output
# begins with the name of its passage: synopsis, machine-settings, cluster-settings, metrics, or the
# first word of a command.

BEGIN { WIDTH = 67 } # of an example in a man page of 80 columns

# Splits the input into token[1..n], without commas. A string is the token "\"" with its text[].
{
    for (rest = $0; match(rest, /"([^"\\]|\\.)*"|'([^'\\]|\\.)*'|\.?[A-Za-z0-9_]+|[^ \t]/);) {
        word = substr(rest, RSTART, RLENGTH)
        rest = substr(rest, RSTART + RLENGTH)
        if (word ~ /^"/) {
            if (previous !~ /^"/) token[++n] = "\""
            text[n] = text[n] unquoted(word)
        } else if (word != ",") {
            token[++n] = word
        }
        previous = word
    }
}

END {
    put("synopsis", "| Command | Purpose |\n| --- | --- |")
    put("machine-settings", "| Name | Meaning and values |\n| --- | --- |")
    put("cluster-settings", "| Name | Meaning and values |\n| --- | --- |")
    for (at = 1; at <= n; at++) {
        if (token[at] ~ /^series_(head|gauge|counter|histogram)$/ && token[at + 3] == "\"")
            put_metric(at)
        if (token[at + 1] token[at + 2] token[at + 3] token[at + 4] == "[]={")
            for (row = at + 5; token[row] == "{"; row = behind(row))
                put_row(token[at - 1], token[at], row)
    }
}

function unquoted(string) {
    string = substr(string, 2, length(string) - 2)
    gsub(/\\n/, "\n", string)
    gsub(/\\"/, "\"", string)
    return string
}

# The index behind the brace that closes the one at i.
function behind(i,    depth) {
    do {
        depth += (token[i] == "{") - (token[i] == "}")
    } while (++i <= n && depth)
    return i
}

# The index of a token within the braces that open at i, or 0.
function find(i, wanted,    end) {
    for (end = behind(i); i < end; i++)
        if (token[i] == wanted) return i
    return 0
}

function field(i, name) { return text[find(i, name) + 2] }

function put(passage, lines) {
    gsub(/\n/, "\n" passage " ", lines)
    print passage " " lines
}

function escaped(string,    done) {
    gsub(/\n/, "; ", string)
    for (; match(string, /[|*_~<]/); string = substr(string, RSTART + 1))
        done = done substr(string, 1, RSTART - 1) "\\" substr(string, RSTART, 1)
    return done string
}

function put_row(type, array, i) {
    if (type == "command" && find(i, ".name") && !find(i, "COMMAND_HIDDEN"))
        put_command(i)
    else if (type == "opts_row")
        put_setting("machine-settings", i, text[i + 4])
    else if (array == "cluster_settings")
        purpose[text[i + 1]] = text[i + 2]
    else if (type == "store_setting_def")
        put_setting("cluster-settings", i, purpose[text[i + 1]])
}

# The row begins with the name, the default and the allowed values.
function put_setting(passage, i, help,    initial) {
    if (text[i + 2] != "") initial = "; default `" text[i + 2] "`"
    put(passage, "| `" text[i + 1] "` | " escaped(help "; " text[i + 3]) initial " |")
}

function put_command(i,    name, passage, forms, n_forms, k, rows) {
    passage = name = field(i, ".name")
    sub(/ .*/, "", passage)
    put("synopsis", "| `quorumfs " name "` | " escaped(field(i, ".summary")) " |")
    put(passage, "\n```text")
    n_forms = split(field(i, ".usage") " ", forms, "\n")
    for (k = 1; k <= n_forms; k++)
        put(passage, folded("quorumfs " name, forms[k]))
    put(passage, "```")
    if (!find(i, ".options")) return
    for (k = find(i, ".options") + 3; token[k] == "{"; k = behind(k))
        if (text[k + 5] != "prints JSON") rows = rows "\n" option_row(k) # command.md says that once
    if (rows) put(passage, "\n| Option | Effect |\n| --- | --- |" rows)
}

# A usage is folded only between its arguments, which may be in brackets and have spaces.
function folded(line, form,    done, argument) {
    while (match(form, /([^[ ]|\[([^][]|\[[^]]*\])*\])+/)) {
        argument = substr(form, RSTART, RLENGTH)
        form = substr(form, RSTART + RLENGTH)
        if (length(line " " argument) > WIDTH) {
            done = done line "\n"
            line = "   "
        }
        line = line " " argument
    }
    return done line
}

# The row is a struct command_option: the id, the letter, the name, the value and the help.
function option_row(i,    names) {
    if (token[i + 2] != "0") names = "`-" substr(token[i + 2], 2, 1) "`"
    if (text[i + 3] != "") names = names (names ? ", " : "") "`--" text[i + 3] "`"
    return "| " names " " escaped(text[i + 4]) " | " escaped(text[i + 5]) " |"
}

# The call is series_TYPE(out, NAME, HELP, ...) or series_head(out, NAME, TYPE, HELP).
function put_metric(i,    is_head, type) {
    is_head = token[i] == "series_head"
    type = is_head ? text[i + 4] : substr(token[i], length("series_") + 1)
    put("metrics", "- `" text[i + 3] "` (" type "): " escaped(text[i + 4 + is_head]))
}
