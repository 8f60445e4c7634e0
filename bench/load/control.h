/* Requests that set up and verify a workload, one at a time, and checks of delivered messages. */
#pragma once

#include <stdint.h>

#include "conn.h"

extern Conn *control;
extern char *answer;
extern int answer_len;
extern bool has_answer;
extern uint64_t request_id;
extern char *answer_headers;
extern char control_inbox[64];
extern char pattern[1 << 20];

void on_control_message(Conn *c, Message *m);
void control_open(void);
/* Waits for the reply, and leaves it in answer and answer_headers. */
void request(const char *subject, const char *payload);
uint64_t json_number(const char *j, const char *key, uint64_t dflt);
void create_stream(const char *name, const char *subjects, const char *more);
void create_bucket(void);
void create_consumer(const char *stream, const char *name, const char *filter, const char *cfg);
void request_stream_info(const char *stream);
/* From the reply subject. which: 0 stream sequence, 1 consumer sequence, 2 pending. */
uint64_t ack_token(Message *m, int which);
bool has_status(Message *m, const char *code);
/* Returns whether the message was a flow control request or a heartbeat. */
bool answer_flow_control(Conn *c, Message *m);
void init_pattern(void);
/* Bytes 16.. follow the pattern. */
void check_payload(const char *payload, int n, int want);
