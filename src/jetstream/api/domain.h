/* Requests that name the server's domain: $JS.<domain>.API.<tail> stands for $JS.API.<tail>, or for
 * <tail> itself when that is a bucket's subject. */
#pragma once

#include "jetstream/api/api_private.h"

/* The request as it is without the domain, its subject in the turn's arena. False: there is none,
 * and the message was answered or published on its bucket's subject. */
bool domain_plain_request(ApiPort *port, const Message *message, Message *out_plain);

/* A request that every server gets and another one answers (shared_request.h). Each server
 * publishes on a bucket's subject for its own subscribers alone, so a stream gets one copy. */
void domain_on_request_of_others(ApiPort *port, const Message *message);
