/* A disk that fails when it is told to: preloaded into the daemons that `bench chaos` starts, never part of the product.

   The file $CHAOS_DISK says what is wrong with the files below $CHAOS_STATE: absent, nothing; "fsync": fsync and fdatasync answer
   EIO, and what was written since the last good one is gone; "keep": they answer EIO, and what was written stays readable, as
   in Linux's cache, while $CHAOS_DISK.unwritten gets a line "OFFSET END PATH" for what a reboot would lose; "write": writes answer
   EIO; "slow": a sync takes 0.3 s; "crawl": a sync takes 2 s; "hang": a sync waits until the order is withdrawn.
   Once something failed there is a file $CHAOS_DISK.failed. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define FILES 4096
#define NEXT(type, name) ((type)dlsym(RTLD_NEXT, name))

typedef ssize_t (*writer)(int, const void *, size_t);
typedef ssize_t (*placer)(int, const void *, size_t, off_t);
typedef ssize_t (*gatherer)(int, const struct iovec *, int, off_t, int);

struct before { /* what a pwrite wrote over, newest first */
    struct before *older;
    off_t offset;
    ssize_t length;
    char bytes[];
};
static struct { char seen, ours; off_t size, written_from, written_to; struct before *since; } files[FILES]; /* since the last good sync */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Whether it is a file (or directory) of the daemon's state; found out once for each descriptor. */
static int is_ours(int fd) {
    char link[64], path[PATH_MAX];
    const char *state = getenv("CHAOS_STATE");
    struct stat about;
    int saved = errno;
    if (fd < 0 || fd >= FILES || !state) return 0;
    if (!files[fd].seen) {
        snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
        ssize_t length = readlink(link, path, sizeof path - 1);
        files[fd].ours = length > 0 && !strncmp(path, state, strlen(state)) && !fstat(fd, &about) && (S_ISREG(about.st_mode) || S_ISDIR(about.st_mode));
        files[fd].size = files[fd].ours ? about.st_size : 0;
        files[fd].seen = 1;
    }
    errno = saved;
    return files[fd].ours;
}

/* The first letter of the order, 0 without one. */
static char what_is_wrong(void) {
    const char *order = getenv("CHAOS_DISK");
    char word = 0;
    int saved = errno, file = order ? open(order, O_RDONLY | O_CLOEXEC) : -1;
    if (file >= 0) {
        if (read(file, &word, 1) != 1) word = 0;
        close(file);
    }
    errno = saved;
    return word;
}

static int fail(void) {
    char path[PATH_MAX];
    int length = snprintf(path, sizeof path, "%s.failed", getenv("CHAOS_DISK"));
    int file = length < (int)sizeof path ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (file >= 0) close(file);
    errno = EIO;
    return -1;
}

static void forget(int fd) {
    files[fd].written_from = files[fd].written_to = 0;
    while (files[fd].since) {
        struct before *one = files[fd].since;
        files[fd].since = one->older;
        free(one);
    }
}

static void drop_what_is_not_synced(int fd) {
    for (struct before *one = files[fd].since; one; one = one->older)
        if (NEXT(placer, "pwrite64")(fd, one->bytes, one->length, one->offset) < 0) perror("brokendisk");
    forget(fd);
    if (ftruncate(fd, files[fd].size)) perror("brokendisk");
}

static void note_unwritten(int fd) {
    char link[64], path[PATH_MAX] = "", notes[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    snprintf(notes, sizeof notes, "%s.unwritten", getenv("CHAOS_DISK"));
    if (!files[fd].written_to || readlink(link, path, sizeof path - 1) < 0) return;
    int file = open(notes, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (file < 0) return;
    dprintf(file, "%lld %lld %s\n", (long long)files[fd].written_from, (long long)files[fd].written_to, path);
    close(file);
}

static int sync_with(const char *name, int fd) {
    struct stat about;
    char wrong = is_ours(fd) ? what_is_wrong() : 0;
    if (wrong == 'f') {
        pthread_mutex_lock(&lock);
        if (!fstat(fd, &about) && S_ISREG(about.st_mode)) drop_what_is_not_synced(fd);
        pthread_mutex_unlock(&lock);
        return fail();
    }
    if (wrong == 'k') {
        note_unwritten(fd);
        return fail();
    }
    if (wrong == 's') usleep(300000);
    if (wrong == 'c') sleep(2);
    for (; wrong == 'h'; wrong = what_is_wrong()) usleep(20000);
    int answer = NEXT(int (*)(int), name)(fd);
    if (!answer && is_ours(fd) && !fstat(fd, &about)) {
        pthread_mutex_lock(&lock);
        files[fd].size = about.st_size;
        forget(fd);
        pthread_mutex_unlock(&lock);
    }
    return answer;
}

int fsync(int fd) { return sync_with("fsync", fd); }
int fdatasync(int fd) { return sync_with("fdatasync", fd); }

int close(int fd) {
    static int (*real)(int);
    if (!real) real = NEXT(int (*)(int), "close");
    if (fd >= 0 && fd < FILES && files[fd].seen) {
        forget(fd);
        files[fd].seen = 0;
    }
    return real(fd);
}

ssize_t write(int fd, const void *data, size_t size) {
    static writer real;
    if (!real) real = NEXT(writer, "write");
    return is_ours(fd) && what_is_wrong() == 'w' ? fail() : real(fd, data, size);
}

/* What is there now, before it is written over. */
static void remember(int fd, size_t size, off_t offset) {
    if (!files[fd].written_to || offset < files[fd].written_from) files[fd].written_from = offset;
    if (offset + (off_t)size > files[fd].written_to) files[fd].written_to = offset + size;
    struct before *one = malloc(sizeof *one + size);
    ssize_t length = one ? pread(fd, one->bytes, size, offset) : -1;
    if (length > 0) {
        *one = (struct before){files[fd].since, offset, length};
        pthread_mutex_lock(&lock);
        files[fd].since = one;
        pthread_mutex_unlock(&lock);
    } else {
        free(one);
    }
}

ssize_t pwrite64(int fd, const void *data, size_t size, off_t offset) {
    static placer real;
    if (!real) real = NEXT(placer, "pwrite64");
    if (!is_ours(fd)) return real(fd, data, size, offset);
    if (what_is_wrong() == 'w') return fail();
    remember(fd, size, offset);
    return real(fd, data, size, offset);
}

ssize_t pwrite(int fd, const void *data, size_t size, off_t offset) { return pwrite64(fd, data, size, offset); }

/* What Python's os.pwritev calls, unless it was built for an older C library. */
ssize_t pwritev64v2(int fd, const struct iovec *pieces, int count, off_t offset, int flags) {
    static gatherer real;
    size_t size = 0;
    if (!real) real = NEXT(gatherer, "pwritev64v2");
    if (!is_ours(fd)) return real(fd, pieces, count, offset, flags);
    if (what_is_wrong() == 'w') return fail();
    for (int i = 0; i < count; i++) size += pieces[i].iov_len;
    remember(fd, size, offset);
    return real(fd, pieces, count, offset, flags);
}

ssize_t pwritev64(int fd, const struct iovec *pieces, int count, off_t offset) { return pwritev64v2(fd, pieces, count, offset, 0); }
