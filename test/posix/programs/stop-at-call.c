/* For LD_PRELOAD: the process stops itself before its call number STOP_AT on a file. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdlib.h>

typedef long (*call)(long, long, long, long);
static int calls;

/* Each of these functions has at most four arguments, and all are passed in registers. */
#define COUNTED(name)                                         \
  long counted_##name(long, long, long, long) __asm__(#name); \
  long counted_##name(long a, long b, long c, long d) {       \
    if (++calls == atoi(getenv("STOP_AT"))) raise(SIGSTOP);   \
    return ((call)dlsym(RTLD_NEXT, #name))(a, b, c, d);       \
  }

COUNTED(open64)
COUNTED(pwrite64)
COUNTED(fcntl64)
COUNTED(fdatasync)
COUNTED(fsync)
COUNTED(unlink)
COUNTED(ftruncate64)
COUNTED(close)
