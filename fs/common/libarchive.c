#include "fs/common/libarchive.h"

#include <dlfcn.h>

#include "store/base/err.h"

struct libarchive libarchive;

int libarchive_load(struct buf *why)
{
#define ROW(name) {#name, (void **)&libarchive.name},
    const struct {
        const char *name;
        void **pointer;
    } functions[] = {LIBARCHIVE_FUNCTIONS(ROW)};
    void *library = dlopen(QFS_LIBARCHIVE, RTLD_LAZY);
    bool is_loaded = library != NULL;

    for (size_t i = 0; is_loaded && i < sizeof functions / sizeof *functions; i++) {
        *functions[i].pointer = dlsym(library, functions[i].name);
        is_loaded = *functions[i].pointer != NULL;
    }
    if (!is_loaded)
        buf_printf(why,
                   "cannot load the library libarchive: %s; install it (on Debian, the package "
                   "libarchive13)",
                   dlerror());
    return is_loaded ? 0 : QE_IO;
}
