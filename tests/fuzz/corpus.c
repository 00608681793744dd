/* Gives libFuzzer the seeds of a fuzzer: each becomes a file in the directory that QFS_CORPUS
 * names, before libFuzzer reads that directory. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerInitialize(int *argc, char ***argv);

int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    const char *dir = getenv("QFS_CORPUS");
    static uint8_t seed[4096];
    char path[4096];
    size_t len;

    (void)argc;
    (void)argv;
    for (size_t i = 0; dir && (len = fuzz_seed(i, seed, sizeof seed)); i++) {
        FILE *file;

        snprintf(path, sizeof path, "%s/seed%zu", dir, i);
        file = fopen(path, "w");
        if (!file || fwrite(seed, 1, len, file) != len || fclose(file)) {
            perror(path);
            exit(1);
        }
    }
    return 0;
}
