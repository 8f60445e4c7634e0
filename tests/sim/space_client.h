/* The client of space_world.h. It keeps keys in two streams, repeats a request until it is
 * answered, and knows what each key must hold. What goes wrong ends the seed. */
#pragma once

#include "space_world.h"

enum { STREAMS = 2 }; /* "S0" has the even keys, "S1" the odd ones */

typedef struct ClientOptions {
    uint64_t (*value_bytes)(unsigned key);
    uint64_t window_bytes; /* in flight; one request passes at any size */
    unsigned keys_max;
    unsigned key_bytes, id_bytes; /* of noise in each key, and in a Nats-Msg-Id of each put */
    const char *config;           /* more fields of the streams, each after a comma; may be NULL */
} ClientOptions;

/* Creates the streams. */
void client_begin(const ClientOptions *options);
/* A third stream gets a few small messages each second from schedules, which wait for nobody. */
void client_schedule(void);

typedef enum WriteKind { WRITE_PUT, WRITE_DELETE, WRITE_PURGE } WriteKind;
/* Sends it once the window allows. A refusal for lack of space ends the seed, unless it is
 * expected. */
void client_write(WriteKind kind, unsigned key);
/* Until each write has its answer. */
void client_drain(void);

typedef enum OnRefusal {
    REFUSAL_FAILS,
    REFUSAL_IS_COUNTED,
    REFUSAL_IS_REPEATED, /* for as long as a request without an answer */
} OnRefusal;
/* Drains, and resets the count. rule: what the seed fails with. */
void client_expect(OnRefusal what, const char *rule);
unsigned client_refusals(void);

/* Removes the stream's values before that sequence; 0: all. */
void client_purge_stream(unsigned stream, uint64_t seq);
/* Updates its max_msgs, so that as many values stay as it has from that sequence on; 0: no limit.
 */
void client_limit_stream(unsigned stream, uint64_t seq);
/* The stream's values before that sequence may be gone; 0: all. */
void client_forget(unsigned stream, uint64_t seq);
/* Deletes it, and creates it again. */
void client_replace_stream(unsigned stream);
/* This is the sequence of its last acknowledged put, or 0 if it has no value. */
uint64_t client_seq(unsigned key);
/* The server that leads "S0", which has a leader. */
unsigned client_leader(void);
/* Reads about so many keys from their leaders. */
void client_check(unsigned count);

void client_on_message(const Message *message);
