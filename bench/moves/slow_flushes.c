/* Makes flushes as slow as those of a rotating disk. `bench moves` preloads this into both daemons and their children.

   Each process stands for one disk. The disk makes one flush at a time, which serves all calls that came before it began,
   as a journaling file system does. FLUSH_MS is defined on the compiler's command line. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <time.h>

#define FLUSH_NS (FLUSH_MS * 1000000LL)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static long long last_flush_begins_ns;

static void wait_for_the_disk(void) {
    struct timespec at;
    clock_gettime(CLOCK_MONOTONIC, &at);
    long long now_ns = at.tv_sec * 1000000000LL + at.tv_nsec;
    pthread_mutex_lock(&lock);
    if (last_flush_begins_ns <= now_ns) { /* No flush is queued that this call could join. */
        long long disk_is_free_ns = last_flush_begins_ns + FLUSH_NS;
        last_flush_begins_ns = disk_is_free_ns > now_ns ? disk_is_free_ns : now_ns;
    }
    long long ends_ns = last_flush_begins_ns + FLUSH_NS;
    pthread_mutex_unlock(&lock);
    at.tv_sec = ends_ns / 1000000000LL;
    at.tv_nsec = ends_ns % 1000000000LL;
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, NULL)) {
    }
}

static int slowly(const char *name, int fd) {
    int (*real)(int) = dlsym(RTLD_NEXT, name);
    wait_for_the_disk();
    return real(fd);
}

int fsync(int fd) { return slowly("fsync", fd); }
int fdatasync(int fd) { return slowly("fdatasync", fd); }
