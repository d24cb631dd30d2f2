// Faulty disk: a preloaded library that delays the flushes and reads of a process.
//
// The file in FAULTY_DISK has two numbers: the delays of a flush and of a read, in milliseconds.
// A change applies to waiting calls, too. `faulty_disk.rs` writes the file.

#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FLUSH, READ };
enum { STEP_MS = 10 };

static volatile uint32_t *delays;

__attribute__((constructor)) static void map_delays(void) {
  const char *path = getenv("FAULTY_DISK");
  int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return;
  void *mapped = mmap(NULL, 2 * sizeof *delays, PROT_READ, MAP_SHARED, file, 0);
  if (mapped != MAP_FAILED) delays = mapped;
  close(file);
}

static void delay(int kind) {
  for (uint64_t waited = 0; delays && waited < delays[kind]; waited += STEP_MS) usleep(STEP_MS * 1000);
}

int fsync(int file) {
  delay(FLUSH);
  return syscall(SYS_fsync, file);
}

int fdatasync(int file) {
  delay(FLUSH);
  return syscall(SYS_fdatasync, file);
}

ssize_t pread64(int file, void *bytes, size_t count, off64_t offset) {
  delay(READ);
  return syscall(SYS_pread64, file, bytes, count, offset);
}
