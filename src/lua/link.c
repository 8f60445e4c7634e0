/* The frames to and from the server, and the memory that the server grants through them. */
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lua/lua_private.h"

enum { SOCKET = STDIN_FILENO, SHARED_MEMORY = STDOUT_FILENO };

static Buf input, output;
static ScriptHandoffs *handoffs;
static bool has_sent;

bool link_open(void) {
    void *memory =
        mmap(NULL, sizeof *handoffs, PROT_READ | PROT_WRITE, MAP_SHARED, SHARED_MEMORY, 0);

    handoffs = memory == MAP_FAILED ? NULL : memory;
    return handoffs && close(SHARED_MEMORY) == 0;
}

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

static void send_frame(const char *frame, size_t len) {
    has_sent = true;
    if (handoffs)
        handoff_open(&handoffs->of_child);
    if (!handoffs || !handoff_put(&handoffs->of_server, slice_from(frame, len), (Slice){0}))
        write_all(frame, len);
}

/* It returns how many bytes of the next frame it has, which are at least the head. */
static size_t receive_head(char *to, size_t room) {
    const size_t have = has_sent ? handoff_take(&handoffs->of_child, 0, to, room) : 0;

    return have ? have : read_at_least(to, SCRIPT_HEAD_BYTES, room);
}

Buf *link_begin(void) {
    (void)buf_reserve(reuse(&output), SCRIPT_HEAD_BYTES);
    output.len = SCRIPT_HEAD_BYTES;
    return &output;
}

void link_send(ScriptFrameType type) {
    script_head_put(output.ptr, type, output.len - SCRIPT_HEAD_BYTES);
    send_frame(output.ptr, output.len);
}

ScriptFrame link_receive(void) {
    /* This allocates only at the start, as no memory can be asked for in the server's turn. */
    (void)buf_reserve(&input, SCRIPT_HEAD_BYTES + SCRIPT_SMALL_BODY_BYTES);
    for (;;) {
        const size_t have = receive_head(input.ptr, input.cap);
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
    send_frame(head, sizeof head);
    (void)receive_head(head, sizeof head);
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
