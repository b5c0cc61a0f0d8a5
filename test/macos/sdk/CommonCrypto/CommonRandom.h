/* What mimalloc uses of this header of Apple's SDK, which zig lacks. The function is in libSystem. */
#include <stddef.h>
int CCRandomGenerateBytes(void *bytes, size_t count);
