#include "marks_sim.h"

#include <string.h>

#include "base/bytes.h"
#include "base/rand.h"
#include "disk_sim.h"
#include "seed_sim.h"

enum { MARK_START = '<' };

void mark_write(unsigned number, char to[MARK_BYTES]) {
    Rand rand;
    rand_init(&rand, number);
    to[0] = MARK_START;
    for (size_t i = 1; i < MARK_BYTES; i++)
        to[i] = (char)('?' + rand_below(&rand, 64));
}

void marks_add(Marks *marks, unsigned number) {
    char mark[MARK_BYTES];
    mark_write(number, mark);
    (void)map64_put(marks, bytes_get_u64(mark), (void *)((uintptr_t)number + 1));
}

void marks_expect_gone(Marks *marks) {
    const char *path;
    for (size_t n = 0; marks->len && (path = disk_sim_name(n)) != NULL; n++) {
        uint64_t len = 0;
        const char *bytes = disk_sim_bytes(path, &len);
        if (strstr(path, "/bad/") || len < MARK_BYTES)
            continue;
        const char *end = bytes + len - MARK_BYTES + 1;
        for (const char *at = bytes; (at = memchr(at, MARK_START, (size_t)(end - at))); at++) {
            uintptr_t found = (uintptr_t)map64_get(marks, bytes_get_u64(at));
            if (!found)
                continue;
            map64_done(marks);
            seed_fail("erased message %zu is in %s at %td", (size_t)found - 1, path, at - bytes);
        }
    }
    map64_done(marks);
}
