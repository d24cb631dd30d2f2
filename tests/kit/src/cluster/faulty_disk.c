// Faulty disk: a preloaded library that delays the flushes and reads of a process, or fails reads.
//
// The file in FAULTY_DISK holds a `struct faults`.
// A change applies to waiting calls, too. `faulty_disk.rs` writes the file.

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { FLUSH, READ };
enum { STEP_MS = 10, SECTOR_BYTES = 4096 };

static volatile struct faults {
  // Delays of a flush and of a read, in milliseconds.
  uint32_t delays[2];
  // Offset of the bad sector, and its file. The inode is 0 without one.
  uint64_t sector, device, inode;
} *faults;

__attribute__((constructor)) static void map_faults(void) {
  const char *path = getenv("FAULTY_DISK");
  int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
  if (file < 0) return;
  void *mapped = mmap(NULL, sizeof *faults, PROT_READ, MAP_SHARED, file, 0);
  if (mapped != MAP_FAILED) faults = mapped;
  close(file);
}

static void delay(int kind) {
  for (uint64_t waited = 0; faults && waited < faults->delays[kind]; waited += STEP_MS) usleep(STEP_MS * 1000);
}

// Like the kernel, shortens a read that reaches the bad sector. Returns -1 if it begins there.
// A negative offset stands for the position of the file.
static ssize_t readable(int file, size_t count, off64_t offset) {
  struct stat found;
  if (!faults || !faults->inode || fstat(file, &found)) return count;
  if (found.st_ino != faults->inode || found.st_dev != faults->device) return count;
  uint64_t sector = faults->sector, at = offset < 0 ? lseek(file, 0, SEEK_CUR) : offset;
  if (at >= sector + SECTOR_BYTES || at + count <= sector || at >= (uint64_t)found.st_size) return count;
  if (at < sector) return sector - at;
  errno = EIO;
  return -1;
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
  ssize_t length = readable(file, count, offset);
  return length < 0 ? -1 : syscall(SYS_pread64, file, bytes, length, offset);
}

ssize_t read(int file, void *bytes, size_t count) {
  ssize_t length = readable(file, count, -1);
  return length < 0 ? -1 : syscall(SYS_read, file, bytes, length);
}
