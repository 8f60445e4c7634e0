/* Stream publishes, key-value puts, gets and compare-and-swap, and stream info. */
#pragma once

#include <stdint.h>

#include "conn.h"
#include "requests.h"

extern uint64_t acks;
extern uint64_t acked_digest;
extern bool is_obj;
extern char value[1 << 20];
extern char subject_prefix[128];
extern int subject_prefix_len;

int key_subject(char *b, uint64_t k);
void publish_issue(Conn *c, int s, Slot *q);
uint64_t seq_of(Message *m);
int publish_done(Conn *c, int s, Slot *q, Message *m);
/* A sum of hashes, so that neither the order nor the division into runs matters. */
void digest_add(uint64_t *digest, uint64_t seq, uint64_t key, uint64_t operation);
void init_value(void);
void run_jspub(void);
void kv_names(void);
void run_kvput(void);
/* Load data outside the measured part. */
void preload(bool kv, uint64_t n, int window, int conns);
void run_kvget(void);
void run_kvcas(void);
void run_info(void);
