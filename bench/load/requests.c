#include "requests.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conn.h"
#include "control.h"
#include "measure.h"
#include "options.h"

Conn **senders;
Slot *slots;
uint64_t issued;
static uint64_t done;
static uint64_t done_in_warmup;
static uint64_t target;
static bool stopped;
static bool warmed;
static double end_s;
static double warm_s;
void (*issue)(Conn *, int, Slot *);
int (*complete)(Conn *, int, Slot *, Message *);
static char reply_prefix[32];
static double last_progress_s;
void (*on_other_message)(Conn *, Message *);

void send_request(Conn *c, int s, const char *subject, int sl, const char *h, int hl,
                  const void *payload, int n) {
    char r[64];
    int rl = strlen(reply_prefix);
    memcpy(r, reply_prefix, rl);
    r[rl++] = '.';
    rl += write_number(r + rl, c->number);
    r[rl++] = '.';
    rl += write_number(r + rl, s);
    publish(c, subject, sl, r, rl, h, hl, payload, n);
}

static void issue_next(Conn *c, int s) {
    Slot *q = &slots[c->number * options.window + s];
    q->busy = false;
    if (stopped || issued >= target)
        return;
    issued++;
    q->busy = true;
    q->step = 0;
    q->ts = now_ns();
    issue(c, s, q);
}

static void on_reply(Conn *c, Message *m) {
    if (m->sid != 9) {
        if (on_other_message)
            on_other_message(c, m);
        return;
    }
    const char *d = memrchr(m->subject, '.', m->subject_len);
    int s = (int)strtol(d + 1, NULL, 10);
    Slot *q = &slots[c->number * options.window + s];
    if (s < 0 || s >= options.window || !q->busy) {
        fail("unexpected reply %.*s", m->subject_len, m->subject);
        return;
    }
    if (m->headers_len && has_status(m, "503")) {
        fail("503 no responders");
        done++;
        q->busy = false;
        return;
    }
    int r = complete(c, s, q, m);
    if (!r)
        return;
    if (r > 0) {
        histogram_add(&latencies, now_ns() - q->ts);
    }
    done++;
    issue_next(c, s);
}

void run_requests(void) {
    senders = open_conns(options.conns);
    slots = calloc((size_t)options.conns * options.window, sizeof *slots);
    snprintf(reply_prefix, sizeof reply_prefix, "_INBOX.E%x", (unsigned)now_ns() & 0xffffff);
    on_msg = on_reply;
    for (int i = 0; i < options.conns; i++) {
        senders[i]->number = i;
        char b[64];
        snprintf(b, sizeof b, "%s.%d.*", reply_prefix, i);
        subscribe(senders[i], b, NULL, 9);
        conn_ping(senders[i]);
    }
    target = options.n ? options.n + options.warm : UINT64_MAX;
    double t0 = now_s();
    end_s = t0 + (options.time > 0 ? options.time : 1e9);
    warm_s = options.time > 0 ? t0 + 0.1 * options.time : 0;
    issued = done = 0;
    warmed = stopped = false;
    if (!options.warm && options.time <= 0) {
        measure_begin();
        warmed = true;
        done_in_warmup = 0;
    }
    for (int s = 0; s < options.window; s++)
        for (int i = 0; i < options.conns; i++)
            issue_next(senders[i], s);
    uint64_t ld = 0;
    last_progress_s = now_s();
    for (;;) {
        loop_ns(100000000);
        double t = now_s();
        if (done != ld) {
            ld = done;
            last_progress_s = t;
        } else if (t - last_progress_s > 20) {
            fail("stalled: %" PRIu64 " of %" PRIu64, done, issued);
            break;
        }
        if (!warmed &&
            ((options.time > 0 && t >= warm_s) || (options.time <= 0 && done >= options.warm))) {
            warmed = true;
            measure_begin();
            done_in_warmup = done;
        }
        if (t >= end_s)
            stopped = true;
        if ((stopped || issued >= target) && done >= issued)
            break;
        if (error_count > 1000)
            break;
    }
    measure_end();
    options.n = done - done_in_warmup;
}

static void echo(Conn *c, Message *m) {
    if (m->sid == 7 && m->reply)
        publish(c, m->reply, m->reply_len, NULL, 0, NULL, 0, m->payload, m->payload_len);
}

static void echo_issue(Conn *c, int s, Slot *q) {
    static char b[sizeof pattern];
    memcpy(b, pattern, options.size);
    uint64_t a[2] = {q->a = issued, c->number};
    memcpy(b, a, 16);
    send_request(c, s, "svc.echo", 8, NULL, 0, b, options.size);
}

static int echo_done(Conn *c, int s, Slot *q, Message *m) {
    uint64_t a[2];
    if (m->payload_len < 16) {
        fail("short");
        return -1;
    }
    memcpy(a, m->payload, 16);
    if (a[0] != q->a || a[1] != c->number)
        fail("reply mismatch");
    check_payload(m->payload, m->payload_len, options.size);
    return 1;
}

void run_reqrep(void) {
    if (options.size < 16)
        options.size = 16;
    Conn **r = open_conns(options.responders);
    for (int i = 0; i < options.responders; i++) {
        subscribe(r[i], "svc.echo", "q", 7);
        conn_ping(r[i]);
    }
    on_other_message = echo;
    issue = echo_issue;
    complete = echo_done;
    run_requests();
}
