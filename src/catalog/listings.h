/* Listings: a worker answers only so many costly lists in a turn, however many were asked for at
 * once. The others wait in order. They only read, so later requests may pass them. */
#pragma once

#include "stream/call/call.h"

/* Costs, in units of about 100 ns. */
enum {
    LISTING_COST_OF_NAME = 1, /* or of a stream that is only counted */
    LISTING_COST_OF_MATCH = 10,
    LISTING_COST_OF_INFO = 50,
    LISTING_BYTES_PER_COST = 4, /* of an info that has a long list */
    LISTING_COST_PER_TURN = 10000,
};

/* The info of a config with so many subjects, sources, filters and the like counts as a list. */
enum { LISTING_CONFIG_ITEMS_MIN = 1000 };
/* Lists that wait on one worker; the next ones get 10008. They do not count for API_CALLS_MAX, so
 * they leave room for other requests. */
enum { LISTINGS_WAITING_MAX = 10000 };

/* True: this turn has listed enough. Then it takes call, and runs it again in a later turn. */
bool listing_waits(ApiCall *call);
/* This only asks, for a call that waits elsewhere. */
bool listing_turn_is_full(const ApiCall *call);
/* Counts what call makes this worker, or another one, do. */
void listing_count(const ApiCall *call, size_t cost);
/* A walk is a list that takes a step in each of many turns. A worker has one at a time. False:
 * another is under way. Then it takes call, and runs it again after those that came before. */
bool listing_begin_walk(ApiCall *call);
void listing_end_walk(JetStream *js);
/* Before the API goes: drops the calls that wait. */
void listings_done(JetStream *js);
