/* The file .quorum/admin-log: the record of administration, with a line of JSON for each entry. */
#include <json-c/json.h>
#include <string.h>

#include "fs/service/control/files.h"
#include "store/base/text.h"
#include "store/base/units.h"

/* It takes `value`, also if it fails. */
static int add(struct json_object *object, const char *key, struct json_object *value)
{
    if (value && !json_object_object_add(object, key, value))
        return 0;
    json_object_put(value);
    return QE_NOMEM;
}

/* A name may be any bytes, and JSON has to be UTF-8. An empty text is left out. */
static int add_text(struct json_object *object, const char *key, const char *text)
{
    struct buf masked = {0};
    int err = buf_append(&masked, text, strlen(text));

    if (!err && masked.len) {
        text_mask_harmful((char *)masked.data, masked.len);
        err = add(object, key, json_object_new_string(buf_cstr(&masked)));
    }
    buf_fini(&masked);
    return err;
}

static int append_entry(void *out, const struct store_admin_entry *e)
{
    const char *const *names = e->author.name;
    const bool is_token = !strcmp(names[STORE_AUTHOR_USER], STORE_AUTHOR_TOKEN);
    const char *const fields[][2] = {{"kind", e->kind},
                                     {"text", e->text},
                                     {"host", names[STORE_AUTHOR_HOST]},
                                     {"user", is_token ? "" : names[STORE_AUTHOR_USER]},
                                     {is_token ? "token" : "login", names[STORE_AUTHOR_LOGIN]},
                                     {"etcd_user", names[STORE_AUTHOR_ETCD_USER]},
                                     {"address", names[STORE_AUTHOR_ADDRESS]}};
    struct json_object *all = json_object_new_object();
    const char *line;
    int err = all ? add(all, "revision", json_object_new_int64(e->rev)) : QE_NOMEM;

    if (!err)
        err = add(all, "time", json_object_new_int64(e->time_ns / SECOND));
    for (size_t i = 0; !err && i < sizeof fields / sizeof *fields; i++)
        err = add_text(all, fields[i][0], fields[i][1]);
    line = err ? NULL : json_object_to_json_string_ext(all, JSON_C_TO_STRING_NOSLASHESCAPE);
    err = line ? buf_printf(out, "%s\n", line) : QE_NOMEM;
    json_object_put(all);
    return err;
}

int control__read_admin_log(struct store_reader *reader, struct buf *out)
{
    return store_admin_log(reader, append_entry, out);
}
