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
    uint32_t refs;
    uint8_t sample_percent;
    bool is_listed; /* in the table: shared */
    char text[];
} ConsumerOptions;

/* config is borrowed. */
ConsumerOptions *consumer_options_take(Map64 *table, const ConsumerConfig *config);
/* The original belongs to another table. Only the hashes are compared. */
ConsumerOptions *consumer_options_copy(Map64 *table, const ConsumerOptions *original);
/* NULL-safe. */
void consumer_options_release(Map64 *table, ConsumerOptions *options);
