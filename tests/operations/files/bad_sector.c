// Bad sector: a preloaded library that fails positioned reads of files with the sticky bit.

#define _GNU_SOURCE
#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t pread64(int file, void *bytes, size_t count, off64_t offset) {
  struct stat found;
  if (fstat(file, &found) == 0 && found.st_mode & S_ISVTX) {
    errno = EIO;
    return -1;
  }
  return syscall(SYS_pread64, file, bytes, count, offset);
}
