#include "objects.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "conn.h"
#include "consume.h"
#include "control.h"
#include "measure.h"
#include "options.h"
#include "requests.h"
#include "store.h"

static uint64_t object_bytes;

void run_objstore(void) {
    char name[64], subjects[128];
    control_open();
    snprintf(name, sizeof name, "OBJ_%s", options.name);
    snprintf(subjects, sizeof subjects, "\"$O.%s.C.>\",\"$O.%s.M.>\"", options.name, options.name);
    create_stream(name, subjects,
                  ",\"discard\":\"new\",\"allow_rollup_hdrs\":true,\"allow_direct\":true");
}

void run_objput(void) {
    if (options.size == 128)
        options.size = 131072;
    run_objstore();
    init_value();
    char n[64], nuid[32];
    snprintf(n, sizeof n, "OBJ_%s", options.name);
    snprintf(nuid, sizeof nuid, "NUID%016" PRIx64, now_ns());
    subject_prefix_len =
        snprintf(subject_prefix, sizeof subject_prefix, "$O.%s.C.%s", options.name, nuid);
    is_obj = true;
    issue = publish_issue;
    complete = publish_done;
    run_requests();
    on_msg = NULL;
    char m[512], ms[128];
    snprintf(ms, sizeof ms, "$O.%s.M.b2JqMQ==", options.name);
    snprintf(m, sizeof m,
             "{\"name\":\"obj1\",\"bucket\":\"%s\",\"nuid\":\"%s\",\"size\":%" PRIu64
             ",\"chunks\":%" PRIu64 ",\"options\":{\"max_chunk_size\":%d}}",
             options.name, nuid, acks * options.size, acks, options.size);
    on_msg = NULL;
    request(ms, m);
    if (!seq_of(&(Message){.payload = answer, .payload_len = answer_len}))
        fail("meta: %s", answer);
    request_stream_info(n);
    if (json_number(answer, "messages", 0) != acks + 1)
        fail("object stream has %" PRIu64 " messages", json_number(answer, "messages", 0));
    add_result(",\"digest\":%" PRIu64, acked_digest);
    add_result(",\"mb_s\":%.1f,\"mb_cpu_s\":%.1f",
               options.n * (double)options.size / 1e6 / (usage_after.t - usage_before.t),
               options.n * (double)options.size / 1e6 /
                   (usage_after.cpu - usage_before.cpu + 1e-9));
}

static void on_chunk(Conn *c, Message *m) {
    if (answer_flow_control(c, m))
        return;
    if (m->sid != 4)
        return;
    uint64_t a[2];
    memcpy(a, m->payload, 16);
    if (a[1] != consumed + 1)
        fail("chunk %" PRIu64 " wanted %" PRIu64, a[1], consumed + 1);
    check_payload(m->payload, m->payload_len, options.size);
    object_bytes += m->payload_len;
    consumed++;
}

void run_objget(void) {
    if (options.size == 128)
        options.size = 131072;
    read_buffer_size = 1 << 20;
    uint64_t n = options.n ? options.n : 2000;
    run_objstore();
    init_value();
    char s[256], b[1024];
    subject_prefix_len =
        snprintf(subject_prefix, sizeof subject_prefix, "$O.%s.C.NUIDX", options.name);
    is_obj = true;
    preload(false, n, 16, 1);
    Conn *c = open_conns(1)[0];
    snprintf(delivery_inbox, sizeof delivery_inbox, "_INBOX.P%x", (unsigned)now_ns() & 0xffffff);
    subscribe(c, delivery_inbox, NULL, 4);
    conn_ping(c);
    expected_count = n;
    on_msg = on_chunk;
    snprintf(s, sizeof s, "$JS.API.CONSUMER.CREATE.OBJ_%s.OG.%s", options.name, subject_prefix);
    snprintf(
        b, sizeof b,
        "{\"stream_name\":\"OBJ_%s\",\"config\":{\"name\":\"OG\",\"deliver_policy\":\"all\",\"ack_"
        "policy\":\"none\",\"max_deliver\":1,\"filter_subject\":\"%s\",\"replay_policy\":"
        "\"instant\",\"deliver_subject\":\"%s\",\"flow_control\":true,\"idle_heartbeat\":"
        "5000000000,\"num_replicas\":1,\"mem_storage\":true},\"action\":\"create\"}",
        options.name, subject_prefix, delivery_inbox);
    measure_begin();
    publish(control, s, strlen(s), NULL, 0, NULL, 0, b, strlen(b));
    await_messages(120);
    measure_end();
    options.n = consumed;
    if (object_bytes != n * options.size)
        fail("bytes %" PRIu64, object_bytes);
    add_result(",\"mb_s\":%.1f,\"mb_cpu_s\":%.1f",
               object_bytes / 1e6 / (usage_after.t - usage_before.t),
               object_bytes / 1e6 / (usage_after.cpu - usage_before.cpu + 1e-9));
}
