#include "admin/redis/redis_sentinel.h"

#include "admin/redis/redis_status.h"
#include "proto/redis/redis_key.h"

static bool answers_with_login(Sentinels *sentinels, Slice user, Slice password) {
    Buf ignored = {0};
    RedisLink link = {.options = &sentinels->options, .error = &ignored};
    RedisStatus status;

    sentinels->options.url.user = user;
    sentinels->options.url.password = password;
    const bool is_sentinel =
        redis_open(&link) && redis_status_read(&link, &status) && status.role == ROLE_SENTINEL;
    redis_close(&link);
    buf_done(&ignored);
    return is_sentinel;
}

bool sentinels_open(Sentinels *sentinels, const RedisOptions *given, Buf *error) {
    const Slice password = slice_of_text(sentinels->password ? sentinels->password : "");

    sentinels->options = *given;
    sentinels->options.url.database = 0;
    if (!answers_with_login(sentinels, LIT(""), password) &&
        !answers_with_login(sentinels, given->url.user, given->url.password))
        return false;
    sentinels->link = (RedisLink){.options = &sentinels->options, .error = error};
    sentinels->known[sentinels->count++] = redis_address_from(given->url.host, given->url.port);
    return true;
}

void sentinels_close(Sentinels *sentinels) {
    redis_close(&sentinels->link);
    buf_done(&sentinels->master);
}

static bool choose_master(Sentinels *sentinels) {
    RedisLink *link = &sentinels->link;

    redis_send(link, "SENTINEL MASTERS");
    OWNED_REPLY *masters = redis_read_as(link, REDIS_REPLY_ARRAY, "SENTINEL MASTERS");
    if (!masters)
        return false;
    if (masters->elements == 1) {
        buf_append(&sentinels->master, reply_member(masters->element[0], "name"));
        return true;
    }
    redis_fail(link, "this Sentinel monitors %zu primaries. Choose one with --sentinel-master:",
               masters->elements);
    for (size_t i = 0; i < masters->elements; i++) {
        buf_append_char(link->error, ' ');
        redis_key_quote(link->error, reply_member(masters->element[i], "name"));
    }
    return false;
}

static void add_known(Sentinels *sentinels, const RedisAddress *address) {
    for (size_t i = 0; i < sentinels->count; i++)
        if (redis_address_equal(&sentinels->known[i], address))
            return;
    if (sentinels->count < SENTINELS_MAX)
        sentinels->known[sentinels->count++] = *address;
}

static bool ask(Sentinels *sentinels, RedisAddress *out_address) {
    RedisLink *link = &sentinels->link;
    RedisAddress other;

    redis_address_use(&sentinels->known[sentinels->at], &sentinels->options.url);
    if ((!link->bio && !redis_open(link)) || (!sentinels->master.len && !choose_master(sentinels)))
        return false;
    redis_send(link, "SENTINEL SENTINELS %s", buf_text(&sentinels->master));
    redis_send(link, "SENTINEL GET-MASTER-ADDR-BY-NAME %s", buf_text(&sentinels->master));
    OWNED_REPLY *others = redis_read_as(link, REDIS_REPLY_ARRAY, "SENTINEL SENTINELS");
    if (!others)
        return false;
    for (size_t i = 0; i < others->elements; i++)
        if (redis_address_parse(reply_member(others->element[i], "ip"),
                                reply_member(others->element[i], "port"), &other))
            add_known(sentinels, &other);
    OWNED_REPLY *primary = redis_read_as(link, REDIS_REPLY_ARRAY, "asking for the primary");
    if (!primary)
        return false;
    if (primary->elements != 2 ||
        !redis_address_parse(reply_text(primary->element[0]), reply_text(primary->element[1]),
                             out_address))
        return redis_fail(link, "this Sentinel names no valid address for the primary");
    return true;
}

bool sentinels_find_primary(Sentinels *sentinels, RedisAddress *out_address) {
    for (size_t tried = 0; tried < sentinels->count; tried++) {
        if (ask(sentinels, out_address))
            return true;
        redis_close(&sentinels->link);
        sentinels->at = (sentinels->at + 1) % sentinels->count;
    }
    return false;
}
