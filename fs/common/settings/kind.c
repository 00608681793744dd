#include "fs/common/settings/kind.h"

#include <string.h>

#include "store/store.h"

static const char *const texts[] = {
    [0] = "member",
    [STORE_INVITE_READER] = "reader",
    [STORE_INVITE_READER | STORE_INVITE_LEAF] = "reader,leaf",
    [STORE_INVITE_READER | STORE_INVITE_READ_ONLY] = "reader,read-only",
    [STORE_INVITE_READER | STORE_INVITE_LEAF | STORE_INVITE_READ_ONLY] = "reader,leaf,read-only",
    [STORE_INVITE_READER | STORE_INVITE_LEAF | STORE_INVITE_CONFINED] = "reader,leaf,confined",
};
enum { N_TEXTS = sizeof texts / sizeof *texts };

const char *kind_text(unsigned kind)
{
    return kind < N_TEXTS && texts[kind] ? texts[kind] : "unknown";
}

bool kind_parse(const char *text, unsigned *kind)
{
    for (*kind = 0; *kind < N_TEXTS; ++*kind)
        if (texts[*kind] && !strcmp(texts[*kind], text))
            return true;
    return false;
}

unsigned kind_max_uses(unsigned kind)
{
    return kind ? STORE_FLEET_MAX : STORE_MEMBERS_MAX;
}
