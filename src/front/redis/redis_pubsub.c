/* PUBSUB. It tells of the whole cluster, and only of what the client may subscribe to. */
#include "front/redis/redis_channels.h"

enum {
    /* Beyond these, the command gets an error. */
    NUMSUB_CHANNELS_MAX = 10000,
    LISTING_STEPS_MAX = 16 * 1024 * 1024,
    SHOWN_BYTES_MAX = 128,
};

static bool may_see(const RedisConnection *connection, ChannelKind kind, Slice name) {
    return client_may_subscribe(connection->client,
                                channels_subject(redis_channels_of(connection), kind, name));
}

typedef struct Listing {
    const RedisConnection *connection;
    const Slice *pattern; /* It may be NULL. */
    size_t steps, count;
    Buf names;
} Listing;

static void list_channel(void *cookie, Slice name, uint64_t subscribers) {
    Listing *listing = cookie;

    if (listing->names.len > REDIS_UNIT_BYTES_MAX ||
        (listing->pattern && !channel_matches(*listing->pattern, name, &listing->steps)) ||
        !may_see(listing->connection, CHANNEL_NAME, name))
        return;
    resp_write_bulk((RespOut){&listing->names}, name);
    listing->count++;
}

static void write_channels(RedisConnection *connection, RedisArgs args, RespOut out) {
    Listing listing = {connection, args.len > 2 ? &args.at[2] : NULL, LISTING_STEPS_MAX};

    channels_each(redis_channels_of(connection), CHANNEL_NAME, list_channel, &listing);
    if (!listing.steps) {
        resp_write_error(out, LIT("ERR the pattern takes too long to match"));
    } else if (listing.names.len > REDIS_UNIT_BYTES_MAX) {
        resp_write_errorf(out, "ERR the reply would exceed %d MiB", REDIS_UNIT_BYTES_MAX >> 20);
    } else {
        resp_write_array(out, listing.count);
        buf_append(out.buf, buf_slice(&listing.names));
    }
    buf_done(&listing.names);
}

static void count_pattern(void *cookie, Slice pattern, uint64_t subscribers) {
    Listing *listing = cookie;
    listing->count += may_see(listing->connection, CHANNEL_PATTERN, pattern);
}

static void write_numpat(RedisConnection *connection, RedisArgs args, RespOut out) {
    Listing listing = {connection};

    channels_each(redis_channels_of(connection), CHANNEL_PATTERN, count_pattern, &listing);
    resp_write_integer(out, (int64_t)listing.count);
}

static void write_numsub(RedisConnection *connection, RedisArgs args, RespOut out) {
    const Channels channels = redis_channels_of(connection);

    for (size_t i = 2; i < args.len; i++) {
        if (!may_see(connection, CHANNEL_NAME, args.at[i])) {
            resp_write_error(out, LIT(CHANNEL_NOT_ALLOWED));
            return;
        }
    }
    resp_write_array(out, 2 * (args.len - 2));
    for (size_t i = 2; i < args.len; i++) {
        resp_write_bulk(out, args.at[i]);
        resp_write_integer(out, (int64_t)channels_count_subscribers(channels, args.at[i]));
    }
}

static void ask(RedisConnection *connection, RedisHandler *write, RedisArgs args, RespOut out) {
    size_t bytes = 0;

    for (size_t i = 2; i < args.len; i++) {
        bytes += args.at[i].len + sizeof(Slice);
        if (args.at[i].len > CHANNEL_NAME_BYTES_MAX) {
            resp_write_error(out, LIT(CHANNEL_TOO_LONG));
            return;
        }
    }
    if (args.len - 2 > NUMSUB_CHANNELS_MAX)
        resp_write_errorf(out, "ERR PUBSUB NUMSUB takes at most %d channels", NUMSUB_CHANNELS_MAX);
    else if (!redis_may_keep(connection, bytes))
        resp_write_error(out, LIT("OOM the server has no memory for such a large request now"));
    else
        redis_sync(connection, write, args, out);
}

void redis_run_pubsub(RedisConnection *connection, RedisArgs args, RespOut out) {
    const Slice word = args.at[1];

    if (redis_is_word(word, "numsub")) {
        ask(connection, write_numsub, args, out);
    } else if (redis_is_word(word, "numpat")) {
        if (redis_check_arity(connection, args, 2, 2, out))
            ask(connection, write_numpat, args, out);
    } else if (redis_is_word(word, "channels") && args.len <= 3) {
        ask(connection, write_channels, args, out);
    } else if (redis_is_word(word, "channels")) {
        resp_write_errorf(
            out, "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try PUBSUB HELP.",
            SLICE_ARG(word));
    } else if (redis_is_word(word, "shardchannels") || redis_is_word(word, "shardnumsub") ||
               redis_is_word(word, "help")) {
        redis_refuse_subcommand(connection, args, out);
    } else {
        resp_write_errorf(out, "ERR unknown subcommand '%.*s'. Try PUBSUB HELP.",
                          SLICE_ARG(slice_first(word, SHOWN_BYTES_MAX)));
        redis_reject(connection, out);
    }
}
