#include "scan.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "conn.h"
#include "consume.h"
#include "control.h"
#include "measure.h"
#include "options.h"
#include "store.h"

static uint64_t last_seq;
static uint64_t digest;

/* The number with which the subject ends. */
static uint64_t number_of(const Message *m) {
    const char *at = m->subject + m->subject_len;
    while (at > m->subject && isdigit((unsigned char)at[-1]))
        at--;
    return strtoull(at, NULL, 10);
}

static void on_scanned(Conn *c, Message *m) {
    if (answer_flow_control(c, m) || m->sid != 4)
        return;
    const uint64_t seq = ack_token(m, 0);
    if (seq <= last_seq)
        fail("sequence %" PRIu64 " after %" PRIu64, seq, last_seq);
    last_seq = seq;
    consumed++;
    const bool is_of_object = m->subject[1] == 'O';
    if (is_of_object && memmem(m->subject, m->subject_len, ".M.", 3))
        return;
    if (m->payload_len != options.size ||
        memcmp(m->payload + 16, pattern + 16, options.size - 16)) {
        fail("content differs at %" PRIu64, seq);
        return;
    }
    uint64_t head[2];
    memcpy(head, m->payload, sizeof head);
    if (!is_of_object && head[0] != number_of(m))
        fail("%.*s has the value of %" PRIu64, m->subject_len, m->subject, head[0]);
    if (seq > options.after)
        digest_add(&digest, seq, head[0], head[1]);
}

void run_scan(void) {
    char config[256];
    read_buffer_size = 1 << 20;
    control_open();
    init_value();
    request_stream_info(options.name);
    expected_count = json_number(answer, "messages", 0);
    Conn *c = open_conns(1)[0];
    snprintf(delivery_inbox, sizeof delivery_inbox, "_INBOX.P%x", (unsigned)now_ns() & 0xffffff);
    subscribe(c, delivery_inbox, NULL, 4);
    conn_ping(c);

    char subject[128];
    snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.%s", options.name);
    const int len = snprintf(config, sizeof config,
                             "{\"stream_name\":\"%s\",\"config\":{\"deliver_subject\":\"%s\","
                             "\"ack_policy\":\"none\",\"flow_control\":true,\"mem_storage\":true,"
                             "\"num_replicas\":1,\"idle_heartbeat\":5000000000}}",
                             options.name, delivery_inbox);
    on_msg = on_scanned;
    measure_begin();
    publish(c, subject, strlen(subject), control_inbox, strlen(control_inbox), NULL, 0, config,
            len);
    await_messages(INFINITY);
    measure_end();
    options.n = consumed;
    add_result(",\"digest\":%" PRIu64, digest);
}
