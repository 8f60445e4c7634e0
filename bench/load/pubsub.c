#include "pubsub.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conn.h"
#include "control.h"
#include "measure.h"
#include "options.h"

static uint64_t **expected;
static int first_sub;
static uint64_t received;
static int payload_size;

static void on_delivery(Conn *c, Message *m) {
    int s = c->idx - first_sub;
    if (s < 0 || s >= options.subs)
        return;
    if (m->subject[0] == 'r') {
        c->is_ready = true;
        return;
    }
    uint64_t a[2];
    memcpy(a, m->payload, 16);
    int p = a[0] >> 48;
    uint64_t q = a[0] & 0xffffffffffffull;
    if (p >= options.pubs || q != expected[s][p])
        fail("sub %d: seq %" PRIu64 " wanted %" PRIu64, s, q,
             p < options.pubs ? expected[s][p] : 0);
    if (p < options.pubs)
        expected[s][p] = q + 1;
    check_payload(m->payload, m->payload_len, payload_size);
    if (options.rate > 0)
        histogram_add(&latencies, now_ns() - a[1]);
    received++;
}

static void subscribe_all(Conn **sc) {
    expected = calloc(options.subs, sizeof *expected);
    for (int i = 0; i < options.subs; i++) {
        expected[i] = calloc(options.pubs, 8);
        for (int k = 0; k < options.subjects; k++) {
            char b[32];
            snprintf(b, sizeof b, "bb.%05d", k);
            subscribe(sc[i], b, NULL, k + 1);
        }
        conn_ping(sc[i]);
    }
}

/* A subscription reaches the other servers a little after its own has confirmed it. */
static void await_interest(Conn **pc, Conn **sc) {
    for (int i = 0; i < options.pubs * options.subs; i++) {
        Conn *publisher = pc[i / options.subs], *subscriber = sc[i % options.subs];
        char subject[32];
        int len = snprintf(subject, sizeof subject, "ready.%d", i);
        subscriber->is_ready = false;
        subscribe(subscriber, subject, NULL, options.subjects + 1 + i);
        for (double end = now_s() + 30; !subscriber->is_ready; loop_ns(1000000)) {
            if (now_s() > end)
                die("a subscription has not reached the publisher's server");
            publish(publisher, subject, len, NULL, 0, NULL, 0, "", 0);
        }
    }
}

static void build_batches(Conn **pc, const char *hd, int hl, int nb) {
    int ms = hl + payload_size + 2;
    for (int i = 0; i < options.pubs; i++) {
        pc[i]->batch = malloc((size_t)nb * ms);
        for (int k = 0; k < nb; k++) {
            char *b = pc[i]->batch + (size_t)k * ms;
            memcpy(b, hd, hl);
            memcpy(b + hl, pattern, payload_size);
            memcpy(b + hl + payload_size, "\r\n", 2);
        }
    }
}

/* Numbers the next k messages of publisher i. */
static void stamp_batch(Conn *c, int i, int k, int hl) {
    int ms = hl + payload_size + 2;
    uint64_t ts = now_ns();
    for (int j = 0; j < k; j++) {
        char *b = c->batch + (size_t)j * ms;
        uint64_t a[2] = {((uint64_t)i << 48) | c->sequence++, ts};
        memcpy(b + hl, a, 16);
        if (options.subjects > 1) {
            uint32_t x = (c->sequence * 7919) % options.subjects;
            for (int d = 11; d > 6; d--) {
                b[d] = '0' + x % 10;
                x /= 10;
            }
        }
    }
}

/* How far publisher i may run ahead of the slowest subscriber. */
static uint64_t window_room(Conn *c, int i, uint64_t win) {
    uint64_t lo = UINT64_MAX;
    for (int s = 0; s < options.subs; s++)
        if (expected[s][i] < lo)
            lo = expected[s][i];
    if (!options.subs)
        lo = c->sequence;
    return c->sequence - lo < win ? win - (c->sequence - lo) : 0;
}

static bool is_all_written(Conn **pc) {
    for (int i = 0; i < options.pubs; i++)
        if (pc[i]->batch_start < pc[i]->batch_end)
            return false;
    return true;
}

/* Messages that one publisher may have undelivered. */
static uint64_t window_size(void) {
    uint64_t win = options.winbytes / payload_size / (uint64_t)options.pubs;
    if (win < 4)
        win = 4;
    if (win > 32768)
        win = 32768;
    return win;
}

/* Messages of ms bytes in one write. */
static int batch_size(int ms, uint64_t win) {
    int nb = (payload_size > 16384 ? 524288 : 65536) / ms;
    if (nb < 1)
        nb = 1;
    if ((uint64_t)nb > win / 2)
        nb = win / 2;
    return nb;
}

static void finish(Conn **pc, uint64_t sent, uint64_t measured) {
    if (!options.subs)
        for (int i = 0; i < options.pubs; i++)
            conn_ping(pc[i]);
    measure_end();
    options.n = measured;
    add_result(",\"published\":%" PRIu64 ",\"delivered\":%" PRIu64, sent, received);
}

void run_pubsub(void) {
    payload_size = options.size < 16 ? 16 : options.size;
    read_buffer_size = payload_size > 16384 ? 1 << 20 : 262144;
    Conn **pc = open_conns(options.pubs), **sc = open_conns(options.subs);
    first_sub = options.subs ? sc[0]->idx : 0;
    on_msg = on_delivery;
    subscribe_all(sc);
    if (options.spread)
        await_interest(pc, sc);
    char hd[64];
    int hl = snprintf(hd, sizeof hd, "PUB bb.00000 %d\r\n", payload_size),
        ms = hl + payload_size + 2;
    uint64_t win = window_size();
    int nb = batch_size(ms, win);
    build_batches(pc, hd, hl, nb);
    double t0 = now_s(), tend = t0 + (options.time > 0 ? options.time : 1e9),
           twarm = t0 + (options.time > 0 ? options.time * 0.1 : 0);
    uint64_t sent = 0, target = options.n ? options.n : UINT64_MAX, base = 0;
    bool stop = false, warm = false;
    uint64_t r0 = 0;
    for (;;) {
        double t = now_s();
        if (t > tend || sent >= target)
            stop = true;
        if (!warm && t >= twarm) {
            warm = true;
            measure_begin();
            r0 = received;
            base = sent;
        }
        bool idle = true;
        if (!stop)
            for (int i = 0; i < options.pubs; i++) {
                Conn *c = pc[i];
                if (c->batch_start < c->batch_end) {
                    idle = false;
                    continue;
                }
                uint64_t room = window_room(c, i, win);
                int k = room < (uint64_t)nb ? (int)room : nb;
                if (options.rate > 0) {
                    double due = (t - t0) * options.rate / options.pubs - c->sequence;
                    if (due < 1)
                        continue;
                    if (due < k)
                        k = (int)due;
                } else if (k < nb / 2 || k < 1)
                    continue;
                if (options.n && sent + k > target)
                    k = target - sent;
                if (k < 1)
                    continue;
                stamp_batch(c, i, k, hl);
                sent += k;
                c->batch_start = 0;
                c->batch_end = (uint32_t)k * ms;
                conn_mark_dirty(c);
                idle = false;
            }
        if (stop && received == sent * options.subs && is_all_written(pc))
            break;
        loop_ns(options.rate > 0
                    ? (int64_t)(0.5e9 / options.rate < 50000 ? 50000 : 0.5e9 / options.rate)
                : idle || stop ? 20000000
                               : 0);
        if (t > tend + 20 || (error_count > 100)) {
            fail("drain: %" PRIu64 " of %" PRIu64, received, sent * options.subs);
            break;
        }
    }
    finish(pc, sent, options.subs ? received - r0 : sent - base);
}
