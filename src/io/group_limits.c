#include "io/group_limits.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arith.h"
#include "base/slice.h"

enum { LINE_BYTES = 4096 };

/* The first line of dir/name, or false. */
static bool first_line(const char *dir, const char *name, char line[LINE_BYTES]) {
    char path[PATH_MAX];
    int n = snprintf(path, sizeof path, "%s/%s", dir, name);
    if (n < 0 || (size_t)n >= sizeof path)
        return false;
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    bool has_line = fgets(line, LINE_BYTES, file) != NULL;
    (void)fclose(file);
    return has_line;
}

/* The number behind key, with which a line begins; 0 when there is none. False: no such file. */
static bool find_number(const char *path, const char *key, uint64_t *out_number) {
    char line[LINE_BYTES];
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return false;
    *out_number = 0;
    while (fgets(line, sizeof line, file))
        if (strncmp(line, key, strlen(key)) == 0)
            *out_number = strtoull(line + strlen(key), NULL, 10);
    (void)fclose(file);
    return true;
}

/* What limits one kind of resource in one folder of a group; 0 = nothing. */
typedef uint64_t ReadLimit(const char *dir);

typedef struct Resource {
    Slice controller;   /* of version 1, and its folder there */
    ReadLimit *v2, *v1; /* NULL = nothing is read on the way up */
    /* Keys of memory.stat, which is read in the innermost group only; NULL = none. */
    const char *v2_stat, *v1_stat;
} Resource;

/* --- CPUs --- */

static uint64_t whole_cpus(long long quota_us, long long period_us) {
    if (quota_us <= 0 || period_us <= 0)
        return 0;
    long long cpus = (quota_us - 1) / period_us + 1;
    return cpus < INT_MAX ? (uint64_t)cpus : 0;
}

/* "max 100000" or "150000 100000". */
static uint64_t cpus_v2(const char *dir) {
    char line[LINE_BYTES];
    if (!first_line(dir, "cpu.max", line))
        return 0;
    char *end;
    long long quota_us = strtoll(line, &end, 10);
    if (end == line) /* "max" */
        return 0;
    return whole_cpus(quota_us, strtoll(end, NULL, 10));
}

/* Quota -1 is no limit. */
static uint64_t cpus_v1(const char *dir) {
    char quota[LINE_BYTES], period[LINE_BYTES];
    if (!first_line(dir, "cpu.cfs_quota_us", quota) ||
        !first_line(dir, "cpu.cfs_period_us", period))
        return 0;
    return whole_cpus(strtoll(quota, NULL, 10), strtoll(period, NULL, 10));
}

static const Resource cpus = {LIT("cpu"), cpus_v2, cpus_v1, NULL, NULL};

/* --- memory --- */

/* "max" is no number, so no limit. */
static uint64_t number_in(const char *dir, const char *name) {
    char line[LINE_BYTES];
    return first_line(dir, name, line) ? strtoull(line, NULL, 10) : 0;
}

static uint64_t memory_v2(const char *dir) {
    return least_nonzero(number_in(dir, "memory.max"), number_in(dir, "memory.high"));
}

static uint64_t memory_v1(const char *dir) {
    return number_in(dir, "memory.limit_in_bytes");
}

/* The statistics tell of a limit above the groups that the process can see. */
static const Resource memory = {LIT("memory"), memory_v2, memory_v1, NULL,
                                "hierarchical_memory_limit "};
static const Resource sockets = {LIT("memory"), NULL, NULL, "sock ", NULL};

static bool find_in_stat(const char *dir, const char *key, uint64_t *out_number) {
    char path[PATH_MAX];
    int n = snprintf(path, sizeof path, "%s/memory.stat", dir);
    return n > 0 && (size_t)n < sizeof path && find_number(path, key, out_number);
}

/* --- the way up --- */

/* The group and all above it. In a container the path may lead nowhere: then the root decides. */
static uint64_t tightest(const char *base, Slice group, ReadLimit *limit_of, const char *stat_key) {
    char dir[PATH_MAX];
    size_t base_len = strlen(base);
    int n = snprintf(dir, sizeof dir, "%s%.*s", base, SLICE_ARG(group));
    if (n < 0 || (size_t)n >= sizeof dir)
        return 0;

    uint64_t least = 0;
    for (;;) {
        uint64_t number;
        if (limit_of)
            least = least_nonzero(least, limit_of(dir));
        if (stat_key && find_in_stat(dir, stat_key, &number)) {
            least = least_nonzero(least, number);
            stat_key = NULL;
        }
        char *slash = strrchr(dir, '/');
        if (slash == NULL || (size_t)(slash - dir) < base_len)
            return least;
        *slash = '\0';
    }
}

static bool has_controller(Slice controllers, Slice wanted) {
    Slice name;
    while (slice_cut(&controllers, ',', &name))
        if (slice_equal(name, wanted))
            return true;
    return false;
}

/* "hierarchy:controllers:path"; version 2 is "0::path". */
static uint64_t limit_of_line(Slice line, const char *mount, const Resource *resource) {
    Slice hierarchy, controllers;
    if (!slice_cut(&line, ':', &hierarchy) || !slice_cut(&line, ':', &controllers) ||
        line.ptr == NULL)
        return 0;
    if (controllers.len == 0)
        return tightest(mount, line, resource->v2, resource->v2_stat);
    if (!has_controller(controllers, resource->controller))
        return 0;

    char base[PATH_MAX];
    int n = snprintf(base, sizeof base, "%s/%.*s", mount, SLICE_ARG(resource->controller));
    if (n < 0 || (size_t)n >= sizeof base)
        return 0;
    return tightest(base, line, resource->v1, resource->v1_stat);
}

static uint64_t limit_of(const char *cgroup_file, const char *mount, const Resource *resource) {
    FILE *file = fopen(cgroup_file, "re");
    if (file == NULL)
        return 0;
    uint64_t least = 0;
    char line[LINE_BYTES];
    while (fgets(line, sizeof line, file))
        least =
            least_nonzero(least, limit_of_line(slice_trim(slice_of_text(line)), mount, resource));
    (void)fclose(file);
    return least;
}

unsigned group_cpus(const char *cgroup_file, const char *mount) {
    return (unsigned)limit_of(cgroup_file, mount, &cpus);
}

uint64_t group_memory_bytes(const char *cgroup_file, const char *mount) {
    return limit_of(cgroup_file, mount, &memory);
}

uint64_t group_socket_bytes(const char *cgroup_file, const char *mount) {
    return limit_of(cgroup_file, mount, &sockets);
}

uint64_t group_shown_memory_bytes(const char *meminfo_file) {
    uint64_t kib;
    return find_number(meminfo_file, "MemTotal:", &kib) ? kib * 1024 : 0;
}
