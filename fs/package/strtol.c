/* Only for the program that makes a profile. The libgcov of Debian 14's GCC calls this function,
 * which the glibc of Debian 12 lacks. */
#include <stdlib.h>

long gcov_strtol(const char *text, char **end, int base) __asm__("__isoc23_strtol");

long gcov_strtol(const char *text, char **end, int base)
{
    return strtol(text, end, base);
}
