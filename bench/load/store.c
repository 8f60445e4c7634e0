#include "store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conn.h"
#include "control.h"
#include "measure.h"
#include "options.h"
#include "requests.h"

static uint64_t max_seq;
uint64_t acks;
uint64_t acked_digest;
static uint64_t *key_revisions;
static uint32_t *key_operations;
static bool is_kv;
bool is_obj;
char value[1 << 20];
static uint64_t lost;
static uint64_t *key_counters;
char subject_prefix[128];
int subject_prefix_len;
static char get_prefix[160];
static int get_prefix_len;
/* Key and counter of every winner. */
static uint64_t *won;
static uint64_t won_capacity;

int key_subject(char *b, uint64_t k) {
    memcpy(b, subject_prefix, subject_prefix_len);
    for (int i = 7; i >= 0; i--) {
        b[subject_prefix_len + i] = '0' + k % 10;
        k /= 10;
    }
    return subject_prefix_len + 8;
}

static uint64_t pick_key(uint64_t i) {
    return options.seqkeys ? i % options.keys : next_random() % options.keys;
}

void publish_issue(Conn *c, int s, Slot *q) {
    q->a = is_kv ? pick_key(issued - 1) : issued % (uint64_t)options.subjects;
    q->b = issued;
    uint64_t a[2] = {q->a, q->b};
    memcpy(value, a, 16);
    char sj[160];
    int sl;
    if (is_kv)
        sl = key_subject(sj, q->a);
    else if (is_obj) {
        sl = subject_prefix_len;
        memcpy(sj, subject_prefix, subject_prefix_len);
    } else {
        memcpy(sj, "js.", 3);
        sl = 3;
        if (options.groups) {
            sl += write_number(sj + sl, q->a % (uint64_t)options.groups);
            sj[sl++] = '.';
        }
        sl += write_number(sj + sl, q->a);
    }
    send_request(c, s, sj, sl, NULL, 0, value, options.size);
}

uint64_t seq_of(Message *m) {
    char *p = memmem(m->payload, m->payload_len, "\"seq\":", 6);
    if (!p)
        return 0;
    p += 6;
    while (*p == ' ')
        p++;
    uint64_t v = 0;
    while (p < m->payload + m->payload_len && *p >= '0' && *p <= '9')
        v = v * 10 + (*p++ - '0');
    return v;
}

void digest_add(uint64_t *digest, uint64_t seq, uint64_t key, uint64_t operation) {
    const uint64_t parts[] = {seq, key, operation};
    uint64_t hash = 0;
    for (int i = 0; i < 3; i++) {
        hash = (hash + parts[i]) * 0x9e3779b97f4a7c15;
        hash ^= hash >> 32;
    }
    *digest += hash;
}

int publish_done(Conn *c, int s, Slot *q, Message *m) {
    uint64_t v = memmem(m->payload, m->payload_len, "\"error\"", 7) ? 0 : seq_of(m);
    if (!v) {
        fail("puback: %.*s", m->payload_len > 200 ? 200 : m->payload_len, m->payload);
        return -1;
    }
    if (options.conns == 1 && options.window == 1 && v != max_seq + 1)
        fail("ack seq %" PRIu64 " after %" PRIu64, v, max_seq);
    if (v > max_seq)
        max_seq = v;
    acks++;
    digest_add(&acked_digest, v, q->a, q->b);
    if (is_kv && v > key_revisions[q->a]) {
        key_revisions[q->a] = v;
        key_operations[q->a] = q->b;
    }
    return 1;
}

void init_value(void) {
    memcpy(value, pattern, sizeof value);
    if (options.size < 16)
        options.size = 16;
}

void run_jspub(void) {
    control_open();
    init_value();
    create_stream("BENCH", "\"js.>\"", ",\"discard\":\"old\"");
    issue = publish_issue;
    complete = publish_done;
    request_stream_info("BENCH");
    max_seq = json_number(answer, "last_seq", 0);
    uint64_t had = json_number(answer, "messages", 0);
    run_requests();
    on_msg = NULL;
    request_stream_info("BENCH");
    if (json_number(answer, "messages", 0) != acks + had)
        fail("stream has %" PRIu64 " messages, acked %" PRIu64, json_number(answer, "messages", 0),
             acks + had);
    add_result(",\"stream_bytes\":%" PRIu64, json_number(answer, "bytes", 0));
    add_result(",\"digest\":%" PRIu64, acked_digest);
}

void kv_names(void) {
    subject_prefix_len =
        snprintf(subject_prefix, sizeof subject_prefix, "$KV.%s.cfg.", options.name);
}

/* The newest put of a key is what a get returns. */
static void kv_sample(int n) {
    char sj[256], kb[160];
    for (int i = 0; i < n; i++) {
        uint64_t k = next_random() % options.keys;
        if (!key_revisions[k])
            continue;
        int l = key_subject(kb, k);
        snprintf(sj, sizeof sj, "$JS.API.DIRECT.GET.KV_%s.%.*s", options.name, l, kb);
        request(sj, "");
        uint64_t a[2];
        if (answer_len != options.size) {
            fail("sample key %" PRIu64 ": length %d %.60s", k, answer_len, answer_headers);
            continue;
        }
        memcpy(a, answer, 16);
        if (a[0] != k || (uint32_t)a[1] != key_operations[k])
            fail("sample key %" PRIu64 " has op %" PRIu64 " wanted %u", k, a[1], key_operations[k]);
        char *h = strstr(answer_headers, "Nats-Sequence: ");
        if (!h || strtoull(h + 15, NULL, 10) != key_revisions[k])
            fail("sample revision");
    }
}

void run_kvput(void) {
    control_open();
    init_value();
    create_bucket();
    kv_names();
    is_kv = true;
    key_revisions = calloc(options.keys, 8);
    key_operations = calloc(options.keys, 4);
    char st[80];
    snprintf(st, sizeof st, "KV_%s", options.name);
    request_stream_info(st);
    max_seq = json_number(answer, "last_seq", 0);
    uint64_t base = max_seq;
    issue = publish_issue;
    complete = publish_done;
    run_requests();
    on_msg = NULL;
    request_stream_info(st);
    if (json_number(answer, "last_seq", 0) != base + acks)
        fail("last_seq %" PRIu64 " acked %" PRIu64, json_number(answer, "last_seq", 0),
             base + acks);
    uint64_t dist = 0, digest = 0; // of the last put to each key
    for (uint64_t k = 0; k < options.keys; k++) {
        if (!key_revisions[k])
            continue;
        dist++;
        digest_add(&digest, key_revisions[k], k, key_operations[k]);
    }
    if (!base && options.history == 1 && json_number(answer, "messages", 0) != dist)
        fail("bucket has %" PRIu64 " values, wanted %" PRIu64, json_number(answer, "messages", 0),
             dist);
    uint64_t by = json_number(answer, "bytes", 0);
    kv_sample(200);
    add_result(",\"distinct\":%" PRIu64 ",\"stream_bytes\":%" PRIu64, dist, by);
    add_result(",\"digest\":%" PRIu64, digest);
}

static void get_issue(Conn *c, int s, Slot *q) {
    char sj[256];
    q->a = pick_key(issued - 1);
    memcpy(sj, get_prefix, get_prefix_len);
    int l = get_prefix_len + key_subject(sj + get_prefix_len, q->a);
    send_request(c, s, sj, l, NULL, 0, "", 0);
}

static int get_done(Conn *c, int s, Slot *q, Message *m) {
    uint64_t a[2];
    if (m->payload_len != options.size) {
        fail("get: length %d: %.*s", m->payload_len, m->headers_len > 60 ? 60 : m->headers_len,
             m->headers);
        return -1;
    }
    memcpy(a, m->payload, 16);
    if (a[0] != q->a)
        fail("get: key %" PRIu64 " returned %" PRIu64, q->a, a[0]);
    if (!memmem(m->headers, m->headers_len, "Nats-Sequence: ", 15))
        fail("get: no Nats-Sequence");
    check_payload(m->payload, m->payload_len, options.size);
    return 1;
}

void preload(bool kv, uint64_t n, int window, int conns) {
    uint64_t sn = options.n, sw = options.warm;
    double st = options.time;
    int w = options.window, cc = options.conns;
    bool sk = options.seqkeys;
    options.n = n;
    options.warm = 0;
    options.time = 0;
    options.window = window;
    options.conns = conns;
    options.seqkeys = true;
    is_kv = kv;
    issue = publish_issue;
    complete = publish_done;
    if (kv && !key_revisions) {
        key_revisions = calloc(options.keys, 8);
        key_operations = calloc(options.keys, 4);
    }
    run_requests();
    free(slots);
    for (int i = 0; i < conns; i++)
        conn_close(senders[i]);
    options.n = sn;
    options.warm = sw;
    options.time = st;
    options.window = w;
    options.conns = cc;
    options.seqkeys = sk;
    on_msg = NULL;
    is_kv = false;
    on_other_message = NULL;
}

void run_kvget(void) {
    control_open();
    init_value();
    kv_names();
    if (!options.reuse) {
        create_bucket();
        preload(true, options.keys, 512, 1);
    }
    get_prefix_len =
        snprintf(get_prefix, sizeof get_prefix, "$JS.API.DIRECT.GET.KV_%s.", options.name);
    issue = get_issue;
    complete = get_done;
    run_requests();
}

static int cmp64(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return x < y ? -1 : x > y;
}

static void cas_get(Conn *c, int s, Slot *q) {
    char sj[256];
    memcpy(sj, get_prefix, get_prefix_len);
    int l = get_prefix_len + key_subject(sj + get_prefix_len, q->a);
    q->step = 1;
    send_request(c, s, sj, l, NULL, 0, "", 0);
}

static void cas_issue(Conn *c, int s, Slot *q) {
    q->a = next_random() % options.keys;
    cas_get(c, s, q);
}

static int cas_done(Conn *c, int s, Slot *q, Message *m) {
    if (q->step == 1) {
        char *h = memmem(m->headers, m->headers_len, "Nats-Sequence: ", 15);
        if (!h || m->payload_len != options.size) {
            fail("cas get %.*s", m->headers_len, m->headers);
            return -1;
        }
        uint64_t rev = strtoull(h + 15, NULL, 10), a[2];
        memcpy(a, m->payload, 16);
        a[1]++;
        q->b = a[1];
        memcpy(value, a, 16);
        char hd[128];
        int hl = snprintf(hd, sizeof hd,
                          "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %" PRIu64 "\r\n\r\n",
                          rev),
            l;
        char sj[160];
        l = key_subject(sj, q->a);
        q->step = 2;
        send_request(c, s, sj, l, hd, hl, value, options.size);
        return 0;
    }
    if (memmem(m->payload, m->payload_len, "\"error\"", 7)) {
        if (!memmem(m->payload, m->payload_len, "10071", 5) &&
            !memmem(m->payload, m->payload_len, "10164", 5))
            fail("cas: %.*s", m->payload_len, m->payload);
        lost++;
        cas_get(c, s, q);
        return 0;
    }
    if (q->b > key_counters[q->a])
        key_counters[q->a] = q->b;
    // Acknowledgements on two connections arrive in any order, so winners are checked at the end.
    if (acks == won_capacity)
        won = realloc(won, (won_capacity = won_capacity ? won_capacity * 2 : 4096) * sizeof *won);
    won[acks++] = q->a << 40 | q->b;
    return 1;
}

void run_kvcas(void) {
    control_open();
    init_value();
    kv_names();
    create_bucket();
    get_prefix_len =
        snprintf(get_prefix, sizeof get_prefix, "$JS.API.DIRECT.GET.KV_%s.", options.name);
    for (uint64_t k = 0; k < options.keys; k++) {
        uint64_t a[2] = {k, 0};
        memcpy(value, a, 16);
        char sj[160], r[96];
        int l = key_subject(sj, k);
        request_id++;
        int rl = snprintf(r, sizeof r, "%s.%" PRIu64, control_inbox, request_id);
        on_msg = on_control_message;
        has_answer = false;
        publish(control, sj, l, r, rl, NULL, 0, value, options.size);
        WAIT(has_answer, 30, "cas init");
    }
    key_counters = calloc(options.keys, 8);
    issue = cas_issue;
    complete = cas_done;
    run_requests();
    on_msg = NULL;
    uint64_t sum = 0;
    if (acks)
        qsort(won, acks, sizeof *won, cmp64);
    for (uint64_t i = 1; i < acks; i++) {
        if (won[i] == won[i - 1])
            fail("two winners of counter %" PRIu64, won[i] & 0xffffffffffull);
        else if (won[i] >> 40 == won[i - 1] >> 40 && won[i] != won[i - 1] + 1)
            fail("no winner of counter %" PRIu64, (won[i - 1] & 0xffffffffffull) + 1);
    }
    for (uint64_t k = 0; k < options.keys; k++) {
        char kb[160], sj[256];
        int l = key_subject(kb, k);
        snprintf(sj, sizeof sj, "%s%.*s", get_prefix, l, kb);
        request(sj, "");
        uint64_t a[2] = {0};
        if (answer_len >= 16)
            memcpy(a, answer, 16);
        sum += a[1];
        if (a[1] != key_counters[k])
            fail("final counter %" PRIu64 " winners %" PRIu64, a[1], key_counters[k]);
    }
    if (sum != acks)
        fail("sum of counters %" PRIu64 " winners %" PRIu64, sum, acks);
    add_result(",\"winners\":%" PRIu64 ",\"losers\":%" PRIu64, acks, lost);
}

static void info_issue(Conn *c, int s, Slot *q) {
    send_request(c, s, get_prefix, get_prefix_len, NULL, 0, "", 0);
}

static int info_done(Conn *c, int s, Slot *q, Message *m) {
    if (!memmem(m->payload, m->payload_len, "\"messages\":", 11)) {
        fail("info: %.*s", m->payload_len, m->payload);
        return -1;
    }
    return 1;
}

void run_info(void) {
    control_open();
    init_value();
    kv_names();
    create_bucket();
    preload(true, options.keys, 64, 1);
    get_prefix_len =
        snprintf(get_prefix, sizeof get_prefix, "$JS.API.STREAM.INFO.KV_%s", options.name);
    issue = info_issue;
    complete = info_done;
    run_requests();
}
