/* Units of time, in nanoseconds. */
#ifndef QFS_BASE_UNITS_H
#define QFS_BASE_UNITS_H

#include <stdint.h>

#define MS INT64_C(1000000)
#define SECOND INT64_C(1000000000)

#endif
