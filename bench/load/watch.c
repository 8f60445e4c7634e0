#include "watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "conn.h"
#include "control.h"
#include "measure.h"
#include "options.h"
#include "store.h"

static uint64_t current_update;
static uint64_t delivered;
static uint64_t published_ns;
static bool is_creating;

static void on_update(Conn *c, Message *m) {
    if (c == control) {
        on_control_message(c, m);
        return;
    }
    if (m->sid == 3) {
        if (memmem(m->payload, m->payload_len, "\"error\"", 7))
            fail("consumer: %.*s", m->payload_len, m->payload);
        c->is_ready = true;
        return;
    }
    if (answer_flow_control(c, m))
        return;
    if (is_creating)
        return;
    uint64_t a[2];
    if (m->payload_len != options.size) {
        fail("watch: length %d", m->payload_len);
        return;
    }
    memcpy(a, m->payload, 16);
    if (a[1] != current_update || c->sequence + 1 != current_update)
        fail("watcher %d got update %" PRIu64 " in round %" PRIu64 " after %" PRIu64, c->idx, a[1],
             current_update, c->sequence);
    if (!options.core && ack_token(m, 1) != a[1])
        fail("consumer seq %" PRIu64 " update %" PRIu64, ack_token(m, 1), a[1]);
    c->sequence = a[1];
    check_payload(m->payload, m->payload_len, options.size);
    delivered++;
    histogram_add(&latencies, now_ns() - published_ns);
}

static void create_watchers(Conn **wc) {
    for (int i = 0; i < options.watchers;) {
        int j = i;
        for (; i < options.watchers && i < j + 32; i++) {
            Conn *c = wc[i];
            char b[160], s[256], js[1024];
            if (options.core) {
                snprintf(b, sizeof b, "$KV.%s.>", options.name);
                subscribe(c, b, NULL, 2);
                conn_write_text(c, "PING\r\n");
                continue;
            }
            snprintf(b, sizeof b, "_INBOX.W%d.d", i);
            subscribe(c, b, NULL, 2);
            snprintf(b, sizeof b, "_INBOX.W%d.r", i);
            subscribe(c, b, NULL, 3);
            snprintf(s, sizeof s, "$JS.API.CONSUMER.CREATE.KV_%s.W%d.$KV.%s.>", options.name, i,
                     options.name);
            int n = snprintf(js, sizeof js,
                             "{\"stream_name\":\"KV_%s\",\"config\":{\"name\":\"W%d\",\"deliver_"
                             "policy\":\"last_per_subject\",\"ack_policy\":\"none\",\"max_"
                             "deliver\":1,\"ack_wait\":79200000000000,"
                             "\"filter_subject\":\"$KV.%s.>\",\"replay_policy\":\"instant\","
                             "\"deliver_subject\":\"_INBOX.W%d.d\",\"flow_control\":true,\"idle_"
                             "heartbeat\":5000000000,\"inactive_threshold\":300000000000,\"num_"
                             "replicas\":1,\"mem_storage\":true},\"action\":\"create\"}",
                             options.name, i, options.name, i);
            publish(c, s, strlen(s), b, strlen(b), NULL, 0, js, n);
        }
        for (; j < i; j++) {
            if (options.core)
                WAIT(wc[j]->pongs > 1, 30, "sub");
            else
                WAIT(wc[j]->is_ready, 60, "watcher create");
        }
    }
}

void run_kvwatch(void) {
    init_value();
    read_buffer_size = 8192;
    control_open();
    kv_names();
    create_bucket();
    uint64_t r0;
    read_usage(&usage_before);
    r0 = usage_before.rss;
    double t0 = now_s();
    Conn **wc = open_conns(options.watchers);
    on_msg = on_update;
    is_creating = true;
    double t1 = now_s();
    create_watchers(wc);
    double t2 = now_s();
    read_usage(&usage_before);
    uint64_t r1 = usage_before.rss;
    is_creating = false;
    double act = 0;
    int warm = options.updates / 10;
    for (int u = 1; u <= options.updates + warm; u++) {
        if (u == warm + 1) {
            measure_begin();
            act = 0;
        }
        double te = now_s() + options.gap_ms * 1e-3;
        do
            loop_ns((int64_t)(options.gap_ms * 1e6));
        while (now_s() < te);
        uint64_t a[2] = {u % options.keys, u};
        memcpy(value, a, 16);
        char sj[160], r[96];
        int l = key_subject(sj, a[0]);
        current_update = u;
        delivered = 0;
        has_answer = false;
        request_id++;
        int rl = snprintf(r, sizeof r, "%s.%" PRIu64, control_inbox, request_id);
        published_ns = now_ns();
        publish(control, sj, l, r, rl, NULL, 0, value, options.size);
        WAIT(delivered == (uint64_t)options.watchers && has_answer, 30, "propagation");
        uint64_t d = now_ns() - published_ns;
        histogram_add(&round_latencies, d);
        act += d * 1e-9;
        if (!seq_of(&(Message){.payload = answer, .payload_len = answer_len}))
            fail("puback %s", answer);
    }
    measure_end();
    options.n = (uint64_t)options.updates * options.watchers;
    add_result(",\"all_p50_us\":%.1f,\"all_p99_us\":%.1f,\"active_s\":%.4f,\"deliveries_active_s\":"
               "%.0f,\"connect_s\":%.3f,\"create_s\":%.3f,\"watcher_bytes\":%.0f",
               quantile_us(&round_latencies, .5), quantile_us(&round_latencies, .99), act,
               options.n / act, t1 - t0, t2 - t1, (r1 - r0) * 1024.0 / options.watchers);
}
