/* The socket to the server, and the memory that the server grants through it. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "lua/lua_private.h"

enum { SOCKET = STDIN_FILENO };

static Buf input, output;

static void write_all(const char *bytes, size_t len) {
    while (len) {
        const ssize_t n = write(SOCKET, bytes, len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            _exit(EXIT_FAILURE);
        bytes += n;
        len -= (size_t)n;
    }
}

/* It returns how many it has read, which are at least len. */
static size_t read_at_least(char *to, size_t len, size_t room) {
    size_t have = 0;

    while (have < len) {
        const ssize_t n = read(SOCKET, to + have, room - have);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            _exit(n == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
        have += (size_t)n;
    }
    return have;
}

Buf *link_begin(void) {
    (void)buf_reserve(reuse(&output), SCRIPT_HEAD_BYTES);
    output.len = SCRIPT_HEAD_BYTES;
    return &output;
}

void link_send(ScriptFrameType type) {
    script_head_put(output.ptr, type, output.len - SCRIPT_HEAD_BYTES);
    write_all(output.ptr, output.len);
}

ScriptFrame link_receive(void) {
    /* This allocates only at the start, as no memory can be asked for in the server's turn. */
    (void)buf_reserve(&input, SCRIPT_HEAD_BYTES + SCRIPT_SMALL_BODY_BYTES);
    for (;;) {
        const size_t have = read_at_least(input.ptr, SCRIPT_HEAD_BYTES, input.cap);
        const size_t size = SCRIPT_HEAD_BYTES + (size_t)bytes_get_u32(input.ptr);
        if (size > input.cap || have > size)
            _exit(EXIT_FAILURE);
        (void)read_at_least(input.ptr + have, size - have, size - have);
        const ScriptFrame frame = {(unsigned char)input.ptr[SCRIPT_HEAD_BYTES - 1],
                                   {input.ptr + SCRIPT_HEAD_BYTES, size - SCRIPT_HEAD_BYTES}};
        if (frame.type != SCRIPT_RESERVE)
            return frame;
        (void)buf_reserve(&input, SCRIPT_HEAD_BYTES + (size_t)bytes_get_u32(frame.body.ptr));
        (void)link_begin();
        link_send(SCRIPT_DONE);
    }
}

/* ---- memory ---- */

/* The kernel refuses memory beyond RLIMIT_DATA. The server then raises that, or kills the process.
 * So no allocation fails, not even those of cjson, which would not survive it. */
static void ask_for_memory(void) {
    char head[SCRIPT_HEAD_BYTES];

    script_head_put(head, SCRIPT_MORE, 0);
    write_all(head, sizeof head);
    (void)read_at_least(head, sizeof head, sizeof head);
}

void *glibc_malloc(size_t size) __asm__("__libc_malloc");
void *glibc_realloc(void *block, size_t size) __asm__("__libc_realloc");

/* These take the place of glibc's, also in the shared libraries. */
void *malloc(size_t size) {
    void *block;

    while (!(block = glibc_malloc(size)))
        ask_for_memory();
    return block;
}

void *realloc(void *ptr, size_t size) {
    void *block;

    while (!(block = glibc_realloc(ptr, size)) && size)
        ask_for_memory();
    return block;
}
