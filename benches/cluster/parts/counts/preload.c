// Preloaded library: gives an unchanged program the clock of `lockstep.rs`, starts and ends the count
// of Callgrind, and sums the bytes of `memcpy` and `memmove` for each caller.
//
// It is C because it replaces functions of the C library. Its own instructions are not counted.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <valgrind/callgrind.h>

// Missing in the headers before Linux 6.4.
#ifndef PR_GET_AUXV
#define PR_GET_AUXV 0x41555856
#endif

#define SECOND_NS 1000000000ULL
// Time that a reading of the clock takes. The library of the metrics spins until the clock moves.
#define READING_NS 100
// Sleeps up to this time only let work collect, which the turns do already.
#define SHORT_SLEEP_NS 10000000ULL
// Number of places in the table of copies. Far more than the calls of `memcpy` that a node reaches.
#define CALLERS 65536
// Maximum number of threads in waits with a timeout.
#define WAITS 1024

// Content of the file LOCKSTEP_CLOCK.
struct clock {
  uint64_t now_ns;
  uint64_t is_counting;
};

static const volatile struct clock *shared;
static long (*real_syscall)(long, ...);
static uint64_t is_counting;
// Waits with a timeout. A free place has no word.
static struct {
  uint32_t *_Atomic word;
  uint64_t until;
} waits[WAITS];
// Needs no lock, because Valgrind runs one thread at a time.
static struct {
  char *caller;
  uint64_t bytes;
} copies[CALLERS];

// The C library's own `memmove`, under a name that this file does not replace.
void *__memmove_chk(void *to, const void *from, size_t bytes, size_t room);

// Valgrind removes the vDSO, but the kernel still tells `rustix` its address. An empty page there
// makes `rustix` use system calls.
static void hide_vdso(void) {
  unsigned long pairs[64][2] = {0};
  prctl(PR_GET_AUXV, pairs, sizeof pairs, 0, 0);
  for (int at = 0; at < 64; at++) {
    if (pairs[at][0] != AT_SYSINFO_EHDR) continue;
    mmap((void *)pairs[at][1], 4096, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
  }
}

__attribute__((constructor)) static void start(void) {
  real_syscall = dlsym(RTLD_NEXT, "syscall");
  int file = open(getenv("LOCKSTEP_CLOCK"), O_RDONLY | O_CLOEXEC);
  shared = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, file, 0);
  if (shared == MAP_FAILED) abort();
  if (RUNNING_ON_VALGRIND) hide_vdso();
}

static uint64_t nanoseconds(const struct timespec *time) {
  return time->tv_sec * SECOND_NS + time->tv_nsec;
}

// Appends a line for each caller to the file LOCKSTEP_COPIES: its place in the program, and bytes.
static void write_copies(void) {
  FILE *file = fopen(getenv("LOCKSTEP_COPIES"), "a");
  for (size_t at = 0; at < CALLERS; at++) {
    Dl_info object;
    if (copies[at].caller && dladdr(copies[at].caller, &object)) {
      fprintf(file, "%#tx %lu\n", copies[at].caller - (char *)object.dli_fbase, copies[at].bytes);
    }
  }
  fclose(file);
}

static void follow_count(void) {
  if (!RUNNING_ON_VALGRIND || is_counting == shared->is_counting) return;
  is_counting = shared->is_counting;
  if (is_counting) {
    CALLGRIND_START_INSTRUMENTATION;
  } else {
    CALLGRIND_DUMP_STATS;
    CALLGRIND_STOP_INSTRUMENTATION;
    write_copies();
  }
}

// Waits like a private futex, until this time at most.
static long wait_until(uint32_t *word, uint32_t value, uint64_t until) {
  if (shared->now_ns >= until) return errno = ETIMEDOUT, -1;
  size_t at = 0;
  for (uint32_t *none = NULL; !atomic_compare_exchange_strong(&waits[at].word, &none, word); none = NULL) {
    if (++at == WAITS) abort();
  }
  waits[at].until = until;
  long result = real_syscall(SYS_futex, word, FUTEX_WAIT_PRIVATE, value, NULL);
  waits[at].word = NULL;
  return result == 0 && shared->now_ns >= until ? (errno = ETIMEDOUT, -1) : result;
}

static void end_due_waits(void) {
  for (size_t at = 0; at < WAITS; at++) {
    uint32_t *word = waits[at].word;
    if (word && waits[at].until <= shared->now_ns) real_syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, INT_MAX);
  }
}

int clock_gettime(clockid_t id, struct timespec *time) {
  if (!shared) start();
  static _Atomic uint64_t last;
  uint64_t now = last += READING_NS;
  if (now < shared->now_ns) now = last = shared->now_ns;
  *time = (struct timespec){now / SECOND_NS, now % SECOND_NS};
  return 0;
}

// The signal that begins a turn interrupts the wait, so it needs no real timeout.
int epoll_wait(int poll, struct epoll_event *events, int most, int timeout_ms) {
  uint64_t until = timeout_ms < 0 ? UINT64_MAX : shared->now_ns + timeout_ms * 1000000ULL;
  for (;;) {
    int is_over = shared->now_ns >= until;
    int ready = epoll_pwait(poll, events, most, is_over ? 0 : -1, NULL);
    int is_interrupted = ready < 0 && errno == EINTR;
    follow_count();
    if (!is_interrupted) return ready;
    end_due_waits();
  }
}

int clock_nanosleep(clockid_t id, int flags, const struct timespec *time, struct timespec *rest) {
  uint64_t until = nanoseconds(time) + (flags & TIMER_ABSTIME ? 0 : shared->now_ns);
  if (until <= shared->now_ns + SHORT_SLEEP_NS) return 0;
  for (uint32_t word = 0; shared->now_ns < until;) wait_until(&word, 0, until);
  return 0;
}

int nanosleep(const struct timespec *time, struct timespec *rest) {
  return clock_nanosleep(CLOCK_MONOTONIC, 0, time, rest);
}

// Rust calls `futex` through this function, for all waits of locks and channels.
long syscall(long number, ...) {
  long argument[6];
  va_list list;
  va_start(list, number);
  for (int at = 0; at < 6; at++) argument[at] = va_arg(list, long);
  va_end(list);
  if (!real_syscall) start();
  int command = argument[1] & FUTEX_CMD_MASK;
  int is_wait = number == SYS_futex && (command == FUTEX_WAIT || command == FUTEX_WAIT_BITSET);
  if (!is_wait || !argument[3]) {
    return real_syscall(number, argument[0], argument[1], argument[2], argument[3], argument[4], argument[5]);
  }
  uint64_t from = command == FUTEX_WAIT ? shared->now_ns : 0;
  return wait_until((uint32_t *)argument[0], argument[2], from + nanoseconds((struct timespec *)argument[3]));
}

static inline void *copy(void *to, const void *from, size_t bytes, char *caller) {
  if (is_counting) {
    size_t at = (uintptr_t)caller % CALLERS;
    while (copies[at].caller && copies[at].caller != caller) at = (at + 1) % CALLERS;
    copies[at].caller = caller;
    copies[at].bytes += bytes;
  }
  return __memmove_chk(to, from, bytes, SIZE_MAX);
}

void *memcpy(void *to, const void *from, size_t bytes) {
  return copy(to, from, bytes, __builtin_return_address(0));
}

void *memmove(void *to, const void *from, size_t bytes) {
  return copy(to, from, bytes, __builtin_return_address(0));
}
