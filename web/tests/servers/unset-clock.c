// Unset clock: a preloaded library that sets the wall clock back by 30 years while the file in UNSET_CLOCK exists.
//
// The node's own variable for a wrong clock would not reach `rookery status`, which reads the same clock on a real machine.

#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { BEHIND_SECONDS = 30 * 365 * 86400 };

int clock_gettime(clockid_t clock, struct timespec *time) {
  int result = syscall(SYS_clock_gettime, clock, time);
  const char *file = getenv("UNSET_CLOCK");
  if (result == 0 && clock == CLOCK_REALTIME && file && access(file, F_OK) == 0) time->tv_sec -= BEHIND_SECONDS;
  return result;
}
