// Clocks ahead: a preloaded library that advances the wall clock and the monotonic clock of a process.
//
// The file in CLOCKS_AHEAD has the lead of both clocks, in milliseconds. `node-clock.js` writes it.
// The kernel keeps its own time, so each absolute deadline loses the lead on its way there.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { MS_PER_SECOND = 1000, NS_PER_MS = 1000000, NS_PER_SECOND = 1000000000 };
enum { SYSCALL_ARGUMENTS = 6, FUTEX_OPERATION = 1, FUTEX_DEADLINE = 3 };

static volatile int64_t *lead_ms;
static int (*next_clock_gettime)(clockid_t, struct timespec *);
static int (*next_clock_nanosleep)(clockid_t, int, const struct timespec *, struct timespec *);
static long (*next_syscall)(long, ...);

__attribute__((constructor)) static void map_lead(void) {
  next_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
  next_clock_nanosleep = dlsym(RTLD_NEXT, "clock_nanosleep");
  next_syscall = dlsym(RTLD_NEXT, "syscall");
  const char *path = getenv("CLOCKS_AHEAD");
  int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return;
  void *mapped = mmap(NULL, sizeof *lead_ms, PROT_READ, MAP_SHARED, file, 0);
  if (mapped != MAP_FAILED) lead_ms = mapped;
  close(file);
}

// Adds the lead to a time, or subtracts it with the sign -1.
static struct timespec shifted(struct timespec time, int sign) {
  int64_t ms = lead_ms ? sign * *lead_ms : 0;
  int64_t ns = time.tv_nsec + ms % MS_PER_SECOND * NS_PER_MS + NS_PER_SECOND;
  time.tv_sec += ms / MS_PER_SECOND + ns / NS_PER_SECOND - 1;
  time.tv_nsec = ns % NS_PER_SECOND;
  // A deadline from before a jump is over.
  return time.tv_sec < 0 ? (struct timespec){0} : time;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
  int result = next_clock_gettime(clock, time);
  if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_MONOTONIC)) *time = shifted(*time, 1);
  return result;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left) {
  struct timespec given = flags & TIMER_ABSTIME ? shifted(*time, -1) : *time;
  return next_clock_nanosleep(clock, flags, &given, left);
}

// The node would take each new upload for an abandoned one. No file ages by this time.
int statx(int folder, const char *path, int flags, unsigned mask, struct statx *found) {
  int result = next_syscall(SYS_statx, folder, path, flags, mask, found);
  if (result == 0 && lead_ms) found->stx_mtime.tv_sec += *lead_ms / MS_PER_SECOND;
  return result;
}

// Rust's standard library waits for locks and channels by this call.
long syscall(long number, ...) {
  long given[SYSCALL_ARGUMENTS];
  va_list list;
  va_start(list, number);
  for (int i = 0; i < SYSCALL_ARGUMENTS; i++) given[i] = va_arg(list, long);
  va_end(list);
  struct timespec deadline;
  int is_absolute = number == SYS_futex && (given[FUTEX_OPERATION] & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET;
  if (is_absolute && given[FUTEX_DEADLINE]) {
    deadline = shifted(*(struct timespec *)given[FUTEX_DEADLINE], -1);
    given[FUTEX_DEADLINE] = (long)&deadline;
  }
  return next_syscall(number, given[0], given[1], given[2], given[3], given[4], given[5]);
}
