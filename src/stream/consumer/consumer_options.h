/* ConsumerOptions: a consumer's config without its names and filters, in one block of memory beside
 * its PriorityGroups. Equal ones of a stream are shared: thousands of watchers of a bucket differ
 * by name, inbox and filter only. */
#pragma once

#include "base/map.h"
#include "stream/config/consumer_filters.h"
#include "stream/config/priority_groups.h"
#include "stream/message/stream_read.h"

typedef struct ConsumerOptions {
    ConsumerConfig config; /* arena, durable_name, name, deliver_subject and filters are empty */
    uint64_t hash;
    Map64 *table; /* It is NULL if no table lists them. */
    uint32_t refs;
    uint8_t sample_percent;
    char text[];
} ConsumerOptions;

/* config is borrowed. */
ConsumerOptions *consumer_options_take(Map64 *table, const ConsumerConfig *config);
/* Consumers of several sets may share them, so a change of leader copies no options. */
ConsumerOptions *consumer_options_ref(ConsumerOptions *options);
/* NULL-safe. */
void consumer_options_release(ConsumerOptions *options);
/* The options that other sets still use live on. */
void consumer_options_end_table(Map64 *table);
