/* A disk quota for one process: the files in the folder $QUOTA_IN cannot grow beyond QUOTA bytes in all. */
#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A negative offset is the current one. */
static int exceeds(int fd, off64_t offset, size_t bytes) {
    const char *folder = getenv("QUOTA_IN");
    char link[32], path[4096] = "";
    struct stat file, other;
    if (fstat(fd, &file) || !S_ISREG(file.st_mode)) return 0;
    off64_t total = (offset < 0 ? lseek(fd, 0, SEEK_CUR) : offset) + bytes;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (total <= file.st_size || readlink(link, path, sizeof path - 1) < 0 || strncmp(path, folder, strlen(folder))) return 0;
    DIR *files = opendir(folder);
    for (struct dirent *entry; (entry = readdir(files));) {
        if (!fstatat(dirfd(files), entry->d_name, &other, 0) && S_ISREG(other.st_mode) && other.st_ino != file.st_ino)
            total += other.st_size;
    }
    closedir(files);
    if (total > QUOTA) errno = EDQUOT;
    return total > QUOTA;
}

ssize_t write(int fd, const void *data, size_t bytes) {
    return exceeds(fd, -1, bytes) ? -1 : syscall(SYS_write, fd, data, bytes);
}

ssize_t pwrite(int fd, const void *data, size_t bytes, off_t offset) {
    return exceeds(fd, offset, bytes) ? -1 : syscall(SYS_pwrite64, fd, data, bytes, offset);
}

ssize_t pwrite64(int fd, const void *data, size_t bytes, off64_t offset) {
    return exceeds(fd, offset, bytes) ? -1 : syscall(SYS_pwrite64, fd, data, bytes, offset);
}
