#include "scale.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "conn.h"
#include "measure.h"
#include "options.h"

static uint64_t connected;
static uint64_t connecting;
static uint64_t matches;
static uint64_t wanted_sid;

static void on_connected(Conn *c) {
    histogram_add(&latencies, now_ns() - c->t0);
    connected++;
    connecting--;
    c->is_ready = true;
}

void run_storm(void) {
    read_buffer_size = 2048;
    on_up = on_connected;
    Conn **v = NULL;
    int nv = 0, cv = 0;
    double e = now_s() + (options.time > 0 ? options.time : 1e9);
    measure_begin();
    uint64_t started = 0;
    while (1) {
        bool more = now_s() < e && (!options.n || started < options.n);
        while (more && connecting < (uint64_t)options.conns &&
               (!options.n || started < options.n)) {
            Conn *c = dial(0);
            c->idx = -1;
            if (nv == cv)
                v = realloc(v, sizeof *v * (cv = cv ? cv * 2 : 256));
            v[nv++] = c;
            connecting++;
            started++;
        }
        if (!more && !connecting)
            break;
        loop_ns(20000000);
        if (error_count > 100)
            break;
        int k = 0;
        for (int i = 0; i < nv; i++) {
            Conn *c = v[i];
            if (c->is_ready || c->state == CLOSED) {
                if (c->state != CLOSED) {
                    struct linger lg = {1, 0};
                    setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &lg, sizeof lg);
                    conn_close(c);
                }
                conn_free(c);
            } else
                v[k++] = c;
        }
        nv = k;
    }
    measure_end();
    if (connected != started)
        fail("connected %" PRIu64 " of %" PRIu64, connected, started);
    options.n = connected;
}

void run_idle(void) {
    read_buffer_size = 2048;
    loop_ns(300000000);
    measure_begin();
    Conn **v = open_conns(options.conns);
    if (options.subs > 0)
        for (int i = 0; i < options.conns; i++) {
            char b[64];
            snprintf(b, sizeof b, "idle.%d", i);
            subscribe(v[i], b, NULL, 1);
        }
    flush_all();
    for (int i = 0; i < options.conns; i += 97)
        conn_ping(v[i]);
    measure_end();
    double t = usage_after.t, cc = usage_after.cpu;
    double e = now_s() + (options.hold > 0 ? options.hold : 1);
    while (now_s() < e)
        loop_ns(50000000);
    read_usage(&usage_after);
    options.n = options.conns;
    add_result(",\"bytes_per_conn\":%.0f,\"idle_cpu_ms_s\":%.3f",
               (usage_after.rss - (double)usage_before.rss) * 1024 / options.conns,
               (usage_after.cpu - cc) / (usage_after.t - t) * 1e3);
    usage_after.t = t;
    usage_after.cpu = cc;
    for (int i = 0; i < options.conns; i++)
        if (v[i]->state != UP)
            fail("connection %d lost", i);
}

static void on_match(Conn *c, Message *m) {
    if (m->sid != wanted_sid)
        fail("sid %" PRIu64 " wanted %" PRIu64, m->sid, wanted_sid);
    matches++;
}

void run_submem(void) {
    Conn **v = open_conns(options.conns);
    Conn *p = open_conns(1)[0];
    measure_begin();
    uint64_t per = options.n / options.conns, tot = per * options.conns;
    for (int i = 0; i < options.conns; i++) {
        for (uint64_t k = 0; k < per; k++) {
            uint64_t g = i * per + k;
            char b[96];
            int n = snprintf(b, sizeof b, "SUB dev.%03d.%07" PRIu64 ".state %" PRIu64 "\r\n",
                             (int)(g % 500), g, g + 1);
            conn_write(v[i], b, n);
            if ((k & 1023) == 1023) {
                flush_all();
                loop_ns(0);
            }
        }
        conn_ping(v[i]);
    }
    measure_end();
    on_msg = on_match;
    for (int i = 0; i < 1000; i++) {
        uint64_t g = next_random() % tot;
        char b[96];
        int n = snprintf(b, sizeof b, "dev.%03d.%07" PRIu64 ".state", (int)(g % 500), g);
        wanted_sid = g + 1;
        uint64_t h = matches;
        publish(p, b, n, NULL, 0, NULL, 0, "x", 1);
        WAIT(matches > h, 10, "match");
    }
    Usage s;
    read_usage(&s);
    usage_after.rss = s.rss;
    usage_after.hwm = s.hwm;
    options.n = tot;
    add_result(",\"bytes_per_sub\":%.1f",
               (usage_after.rss - (double)usage_before.rss) * 1024 / tot);
}
