#include "fs/common/hash.h"

#include <stdlib.h>

#include "store/base/failpoint.h"

void *hash_alloc(size_t size)
{
    return FAILPOINT("fs.hash") ? NULL : malloc(size);
}
