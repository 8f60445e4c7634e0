/* DIRECT.GET: messages without JSON, straight from the stream's home. From the top of the file to
 * its end a request goes from where it came in to its stream, waits there for what it wants to see,
 * and is answered (direct_query.h). */
#pragma once

#include "jetstream/api/api_private.h"
#include "jetstream/api/direct_message.h"

enum { DIRECT_QUEUE_MAX = 64 }; /* gets that are answered together */

DirectQueue *direct_queue_new(Worker *home);
/* NULL-safe. */
void direct_queue_free(DirectQueue *queue);

/* $JS.API.DIRECT.GET.> */
void direct_get_on_message(ApiPort *port, const Message *message);
/* On the stream's home. rest: the subject behind the stream's name, or empty. */
void direct_get_answer(Api *api, Stream *stream, Slice rest, const Message *message);
/* A follower's disk has not given the message: the leader gets a request with the pick's rule.
 * False: this server must answer. */
bool direct_get_ask_leader(Api *api, const Stream *stream, const DirectPick *pick);
