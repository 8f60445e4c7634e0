#include "consume.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conn.h"
#include "control.h"
#include "measure.h"
#include "options.h"
#include "store.h"

uint64_t consumed;
static uint64_t next_seq;
uint64_t expected_count;
static uint64_t consumed_bytes;
static bool must_ack;
static int pulls_left;
static char pull_subject[128];
char delivery_inbox[64];
static uint8_t *seen;
static uint64_t keys_seen;
static bool replay;
static bool last_mark;
/* Asks again where a request met no responder: the consumer's leader was not there yet. */
static Conn *pull_conn;

static void fetch_more(Conn *c) {
    char b[128];
    int n = snprintf(b, sizeof b, "{\"batch\":%d,\"expires\":10000000000}", options.batch);
    publish(c, pull_subject, strlen(pull_subject), delivery_inbox, strlen(delivery_inbox), NULL, 0,
            b, n);
    pulls_left += options.batch;
}

static void on_consumed(Conn *c, Message *m) {
    if (m->headers_len && m->headers[9] != 0 && m->headers[8] == ' ') {
        if (answer_flow_control(c, m))
            return;
        if (has_status(m, "503")) {
            pulls_left -= options.batch;
            return;
        }
        if (has_status(m, "408") || has_status(m, "409") || has_status(m, "404")) {
            fail("pull status %.*s", m->headers_len, m->headers);
            return;
        }
    }
    if (m->sid != 4)
        return;
    uint64_t ss = ack_token(m, 0);
    if (replay) {
        uint64_t k = strtoull(m->subject + m->subject_len - 8, NULL, 10);
        if (k < options.keys) {
            if (seen[k])
                fail("key %" PRIu64 " twice", k);
            seen[k] = 1;
            keys_seen++;
        } else
            fail("strange key %.*s", m->subject_len, m->subject);
        if (!ack_token(m, 2))
            last_mark = true;
    } else if (ss != next_seq)
        fail("stream seq %" PRIu64 " wanted %" PRIu64, ss, next_seq);
    next_seq = ss + 1;
    consumed++;
    consumed_bytes += m->payload_len;
    if (m->payload_len == options.size)
        check_payload(m->payload, m->payload_len, options.size);
    else
        fail("length %d", m->payload_len);
    if (must_ack)
        publish(c, m->reply, m->reply_len, NULL, 0, NULL, 0, "+ACK", 4);
    if (pulls_left > 0 && --pulls_left <= options.batch * (options.window - 1) &&
        consumed + pulls_left < expected_count)
        fetch_more(c);
}

void await_messages(double secs) {
    double e = now_s() + secs;
    uint64_t l = 0;
    double lp = now_s();
    while (consumed < expected_count && now_s() < e && error_count < 1000) {
        loop_ns(50000000);
        if (pull_conn && pulls_left <= 0)
            fetch_more(pull_conn);
        if (consumed != l) {
            l = consumed;
            lp = now_s();
        } else if (now_s() - lp > 15)
            break;
    }
    if (consumed < expected_count)
        fail("got %" PRIu64 " of %" PRIu64, consumed, expected_count);
}

static void check_acks(const char *stream, const char *cn) {
    if (!must_ack)
        return;
    char s[128];
    on_msg = NULL;
    snprintf(s, sizeof s, "$JS.API.CONSUMER.INFO.%s.%s", stream, cn);
    bool ok = false;
    for (int i = 0; i < 200 && !ok; i++) {
        request(s, "");
        char *f = strstr(answer, "\"ack_floor\"");
        ok = !json_number(answer, "num_ack_pending", 1) && !json_number(answer, "num_pending", 1) &&
             f && json_number(f, "stream_seq", 0) == expected_count;
        if (!ok)
            loop_ns(20000000);
    }
    if (!ok) {
        char *f = strstr(answer, "\"delivered\"");
        fail("consumer info: %.200s", f ? f : answer);
    }
}

void run_consume(bool pull) {
    if (!options.n)
        options.n = 100000;
    uint64_t n = options.n;
    control_open();
    init_value();
    create_stream("BENCH", "\"js.>\"", ",\"discard\":\"old\"");
    if (!options.reuse)
        preload(false, n, 1024, 1);
    must_ack = strcmp(options.ack, "none") != 0;
    Conn *c = open_conns(1)[0];
    snprintf(delivery_inbox, sizeof delivery_inbox, "_INBOX.P%x", (unsigned)now_ns() & 0xffffff);
    subscribe(c, delivery_inbox, NULL, 4);
    conn_ping(c);
    on_msg = NULL;
    next_seq = 1;
    expected_count = n;
    char cfg[512];
    if (pull) {
        snprintf(cfg, sizeof cfg,
                 "\"durable_name\":\"C\",\"deliver_policy\":\"all\",\"ack_policy\":\"%s\",\"ack_"
                 "wait\":30000000000,\"max_deliver\":-1,\"replay_policy\":\"instant\",\"max_ack_"
                 "pending\":65536,\"max_waiting\":512",
                 options.ack);
        create_consumer("BENCH", "C", "js.>", cfg);
        snprintf(pull_subject, sizeof pull_subject, "$JS.API.CONSUMER.MSG.NEXT.BENCH.C");
        on_msg = on_consumed;
        pull_conn = c;
        measure_begin();
        if (options.window > 4)
            options.window = 2;
        fetch_more(c);
        for (int i = 1; i < options.window; i++)
            fetch_more(c);
    } else {
        measure_begin();
        on_msg = on_consumed;
        snprintf(cfg, sizeof cfg,
                 "\"durable_name\":\"C\",\"deliver_subject\":\"%s\",\"deliver_policy\":\"all\","
                 "\"ack_policy\":\"%s\",\"max_deliver\":-1,\"replay_policy\":\"instant\",\"flow_"
                 "control\":true,\"idle_heartbeat\":5000000000%s",
                 delivery_inbox, options.ack,
                 must_ack ? ",\"ack_wait\":30000000000,\"max_ack_pending\":10000" : "");
        char s[128], b[1024];
        snprintf(s, sizeof s, "$JS.API.CONSUMER.CREATE.BENCH.C.js.>");
        snprintf(b, sizeof b,
                 "{\"stream_name\":\"BENCH\",\"config\":{\"name\":\"C\",\"filter_subject\":\"js.>"
                 "\",%s},\"action\":\"create\"}",
                 cfg);
        publish(control, s, strlen(s), NULL, 0, NULL, 0, b, strlen(b));
    }
    await_messages(120);
    conn_ping(c);
    measure_end();
    options.n = consumed;
    check_acks("BENCH", "C");
    add_result(",\"mb_s\":%.1f", consumed_bytes / 1e6 / (usage_after.t - usage_before.t));
}

void run_replay(void) {
    control_open();
    init_value();
    kv_names();
    if (!options.reuse) {
        create_bucket();
        preload(true, options.keys, 1024, 1);
    }
    seen = calloc(options.keys, 1);
    replay = true;
    Conn *c = open_conns(1)[0];
    snprintf(delivery_inbox, sizeof delivery_inbox, "_INBOX.P%x", (unsigned)now_ns() & 0xffffff);
    subscribe(c, delivery_inbox, NULL, 4);
    conn_ping(c);
    expected_count = options.keys;
    char s[128], b[1024];
    snprintf(s, sizeof s, "$JS.API.CONSUMER.CREATE.KV_%s.RW%x.$KV.%s.>", options.name,
             (unsigned)getpid(), options.name);
    snprintf(b, sizeof b,
             "{\"stream_name\":\"KV_%s\",\"config\":{\"name\":\"RW%x\",\"deliver_policy\":\"last_"
             "per_subject\",\"ack_policy\":\"none\",\"max_deliver\":1,\"filter_subject\":\"$KV.%s.>"
             "\",\"replay_policy\":\"instant\",\"deliver_subject\":\"%s\",\"flow_control\":true,"
             "\"idle_heartbeat\":5000000000,\"inactive_threshold\":300000000000,\"num_replicas\":1,"
             "\"mem_storage\":true},\"action\":\"create\"}",
             options.name, (unsigned)getpid(), options.name, delivery_inbox);
    on_msg = on_consumed;
    measure_begin();
    uint64_t t0 = now_ns();
    publish(control, s, strlen(s), NULL, 0, NULL, 0, b, strlen(b));
    WAIT(consumed, 120, "first key");
    double f = (now_ns() - t0) * 1e-6;
    await_messages(300);
    measure_end();
    if (keys_seen != options.keys || !last_mark)
        fail("replay: %" PRIu64 " keys, end %d", keys_seen, last_mark);
    options.n = consumed;
    add_result(",\"first_ms\":%.1f", f);
}
