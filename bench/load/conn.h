/* Non-blocking NATS connections on one epoll loop. The loop sends what was written. */
#pragma once

#include <stdint.h>

#include "measure.h"

typedef struct Conn {
    int fd, idx;
    struct ssl_st *tls; // NULL: none
    enum { CONNECTING, AWAITS_INFO, AWAITS_PONG, UP, CLOSED } state;
    bool want, dirty;
    int pongs;
    uint64_t t0;
    char *in;
    uint32_t in_capacity, in_start, in_end;
    char *out;
    uint32_t out_capacity, out_start, out_end;
    char *batch;
    uint32_t batch_start, batch_end; // a prebuilt batch being written
    uint64_t sequence;               // messages published, or the last update watched
    uint64_t number;                 // among the connections that send requests
    bool is_ready;
} Conn;

typedef struct {
    const char *subject, *reply, *headers, *payload;
    int subject_len, reply_len, headers_len, payload_len;
    uint64_t sid;
} Message;

extern int epoll_fd;
extern void (*on_msg)(Conn *, Message *);
extern void (*on_up)(Conn *);
extern uint32_t read_buffer_size;

void conn_close(Conn *c);
void conn_free(Conn *c);
void conn_mark_dirty(Conn *c);
void flush_all(void);
void conn_write(Conn *c, const void *p, uint32_t n);
void conn_write_text(Conn *c, const char *s);
int write_number(char *p, uint64_t v);
void publish(Conn *c, const char *subject, int sl, const char *reply, int rl, const char *headers,
             int hl, const void *payload, int n);
void loop_ns(int64_t ns);
Conn *dial(int srv);

/* Runs the loop until cond holds; exits after secs. */
#define WAIT(cond, secs, what)                                                                     \
    do {                                                                                           \
        double e_ = now_s() + (secs);                                                              \
        while (!(cond)) {                                                                          \
            loop_ns(50000000);                                                                     \
            if (now_s() > e_)                                                                      \
                die("timeout: %s (%s)", what, first_error);                                        \
            if (error_count > 1000)                                                                \
                die("errors: %s", first_error);                                                    \
        }                                                                                          \
    } while (0)

void conn_ping(Conn *c);
Conn **open_conns(int n);
void subscribe(Conn *c, const char *subject, const char *q, uint64_t sid);
