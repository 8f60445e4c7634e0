#include "control.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conn.h"
#include "measure.h"
#include "options.h"

Conn *control;
char *answer;
int answer_len;
bool has_answer;
uint64_t request_id;
char *answer_headers;
char control_inbox[64];
char pattern[1 << 20];
static uint64_t checked_count;

void on_control_message(Conn *c, Message *m) {
    if (c != control)
        return;
    const char *d = memrchr(m->subject, '.', m->subject_len);
    uint64_t id = strtoull(d + 1, NULL, 10);
    if (id != request_id)
        return;
    answer = realloc(answer, m->payload_len + 1);
    memcpy(answer, m->payload, m->payload_len);
    answer[m->payload_len] = 0;
    answer_len = m->payload_len;
    answer_headers = realloc(answer_headers, m->headers_len + 1);
    memcpy(answer_headers, m->headers, m->headers_len);
    answer_headers[m->headers_len] = 0;
    has_answer = true;
}

void control_open(void) {
    control = open_conns(1)[0];
    snprintf(control_inbox, sizeof control_inbox, "_INBOX.C%x",
             (unsigned)(getpid() ^ now_ns()) & 0xffffff);
    char b[96];
    snprintf(b, sizeof b, "%s.*", control_inbox);
    subscribe(control, b, NULL, 1);
    conn_ping(control);
}

static bool try_request(double secs, const char *subject, const char *payload) {
    void (*save)(Conn *, Message *) = on_msg;
    on_msg = on_control_message;
    has_answer = false;
    request_id++;
    char r[96];
    int rl = snprintf(r, sizeof r, "%s.%" PRIu64, control_inbox, request_id);
    publish(control, subject, strlen(subject), r, rl, NULL, 0, payload, strlen(payload));
    double e = now_s() + secs;
    while (!has_answer && now_s() < e)
        loop_ns(50000000);
    on_msg = save;
    return has_answer;
}

void request(const char *subject, const char *payload) {
    if (!try_request(30, subject, payload))
        die("no reply on %s", subject);
}

uint64_t json_number(const char *j, const char *key, uint64_t dflt) {
    char k[64];
    snprintf(k, sizeof k, "\"%s\":", key);
    const char *p = strstr(j, k);
    if (!p)
        return dflt;
    p += strlen(k);
    while (*p == ' ')
        p++;
    return strtoull(p, NULL, 10);
}

void create_stream(const char *name, const char *subjects, const char *more) {
    if (options.reuse)
        return;
    char s[128], b[2048];
    snprintf(s, sizeof s, "$JS.API.STREAM.CREATE.%s", name);
    snprintf(b, sizeof b,
             "{\"name\":\"%s\",\"subjects\":[%s],\"retention\":\"limits\",\"max_consumers\":%d,"
             "\"max_msgs\":-1,\"max_bytes\":-1,\"max_age\":0,"
             "\"max_msg_size\":-1,\"storage\":\"%s\",\"num_replicas\":%d,\"duplicate_window\":"
             "120000000000%s}",
             name, subjects, options.watchers > 900 ? options.watchers + 100 : -1, options.storage,
             options.replicas, more);
    double e = now_s() + 40;
    for (;;) {
        bool r = try_request(5, s, b);
        if (r && answer_len && !strstr(answer, "\"error\""))
            break;
        if (now_s() > e)
            die("stream create: %s", r ? answer : "no reply");
        loop_ns(200000000);
    }
}

void create_bucket(void) {
    char n[64], s[96], m[256];
    snprintf(n, sizeof n, "KV_%s", options.name);
    snprintf(s, sizeof s, "\"$KV.%s.>\"", options.name);
    snprintf(m, sizeof m,
             ",\"discard\":\"new\",\"max_msgs_per_subject\":%d,\"deny_delete\":true,\"allow_rollup_"
             "hdrs\":true,\"allow_direct\":true",
             options.history);
    create_stream(n, s, m);
}

void create_consumer(const char *stream, const char *name, const char *filter, const char *cfg) {
    char s[256], b[1024];
    snprintf(s, sizeof s, "$JS.API.CONSUMER.CREATE.%s.%s.%s", stream, name, filter);
    snprintf(b, sizeof b,
             "{\"stream_name\":\"%s\",\"config\":{\"name\":\"%s\",\"filter_subject\":\"%s\",%s},"
             "\"action\":\"create\"}",
             stream, name, filter, cfg);
    for (int i = 0;; i++) {
        request(s, b);
        if (!strstr(answer, "\"error\""))
            return;
        if (i == 20)
            die("consumer create: %s", answer);
        loop_ns(200000000);
    }
}

void request_stream_info(const char *stream) {
    char s[128];
    snprintf(s, sizeof s, "$JS.API.STREAM.INFO.%s", stream);
    request(s, "");
}

uint64_t ack_token(Message *m, int which) {
    const char *p = m->reply, *e = p + m->reply_len, *t[16];
    int n = 0;
    t[n++] = p;
    for (; p < e && n < 16; p++)
        if (*p == '.')
            t[n++] = p + 1;
    int base = n == 9 ? 5 : n >= 11 ? 7 : -1;
    if (base < 0)
        return 0;
    if (which == 2)
        which = 3;
    uint64_t v = 0;
    for (p = t[base + which]; p < e && *p >= '0' && *p <= '9'; p++)
        v = v * 10 + (*p - '0');
    return v;
}

bool has_status(Message *m, const char *code) {
    return m->headers_len > 15 && !memcmp(m->headers + 9, code, 3);
}

bool answer_flow_control(Conn *c, Message *m) {
    if (!m->headers_len || !has_status(m, "100"))
        return false;
    if (m->reply)
        publish(c, m->reply, m->reply_len, NULL, 0, NULL, 0, "", 0);
    else {
        char *s = memmem(m->headers, m->headers_len, "Nats-Consumer-Stalled: ", 23);
        if (s) {
            s += 23;
            char *e = memchr(s, '\r', m->headers + m->headers_len - s);
            if (e)
                publish(c, s, e - s, NULL, 0, NULL, 0, "", 0);
        }
    }
    return true;
}

void init_pattern(void) {
    uint32_t x = 12345;
    for (size_t i = 0; i < sizeof pattern; i++) {
        x = x * 1664525u + 1013904223u;
        pattern[i] = x >> 24;
    }
}

void check_payload(const char *payload, int n, int want) {
    if (n != want) {
        fail("length %d, wanted %d", n, want);
        return;
    }
    if (n > 16 && (n <= 1024 || !(checked_count++ & 15)) &&
        memcmp(payload + 16, pattern + 16, n - 16))
        fail("content differs");
}
