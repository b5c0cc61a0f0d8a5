/* What mimalloc uses of this header of Apple's SDK, which zig lacks. */
enum { kCCSuccess = 0 };
