/* A line of CLUSTER NODES: id ip:port@bus[,hostname] flags primary ping pong epoch link slot...
 * A slot is "5", "5-9", or "[5->-id]" and "[5-<-id]" while it migrates. Only the two nodes of a
 * migration show it, each in its own line. */
#include "admin/redis/redis_slots.h"

#include <string.h>

#include "base/crc16.h"
#include "base/mem.h"
#include "proto/url.h"

enum { FIELD_ID, FIELD_ADDRESS, FIELD_FLAGS, FIELD_EPOCH = 6, FIELD_COUNT = 8 };
enum { NO_NODE = UINT16_MAX };

static bool fail_as_invalid(Buf *why) {
    buf_append_lit(why, "the answer to CLUSTER NODES is not understood");
    return false;
}

static bool has_flag(Slice flags, Slice wanted) {
    for (Slice flag; slice_cut(&flags, ',', &flag);)
        if (slice_equal(flag, wanted))
            return true;
    return false;
}

/* Certificates are for host names. A node that has met no other does not know its IP address. */
static bool parse_address(Slice field, const RedisUrl *asked, RedisAddress *out_address) {
    Slice address = {0}, name = {0};

    (void)slice_cut(&field, ',', &address);
    (void)slice_cut(&field, ',', &name);
    address = slice_first(address, slice_find(address, '@'));
    size_t port_at = address.len;
    while (port_at > 0 && address.ptr[port_at - 1] != ':')
        port_at--;
    if (port_at == 0)
        return false;
    const Slice host = asked->is_tls && name.len ? name : slice_first(address, port_at - 1);
    return redis_address_parse(host.len ? host : asked->host, slice_from_at(address, port_at),
                               out_address);
}

/* For the last node. */
static bool add_slots(SlotMap *map, Slice range, Buf *why) {
    const bool is_migrating = slice_starts_with(range, LIT("["));
    const size_t dash = slice_find(range, '-');
    uint64_t first, last;

    if (slice_parse_u64(slice_from_at(slice_first(range, dash), is_migrating), &first) != OK)
        return fail_as_invalid(why);
    if (is_migrating) {
        buf_printf(why, "slot %llu is migrating (if no resharding runs: redis-cli --cluster fix)",
                   (unsigned long long)first);
        return false;
    }
    if (slice_parse_u64(dash < range.len ? slice_from_at(range, dash + 1) : range, &last) != OK ||
        last < first || last >= REDIS_SLOTS)
        return fail_as_invalid(why);
    for (uint64_t slot = first; slot <= last; slot++) {
        if (map->owners[slot] != NO_NODE)
            return fail_as_invalid(why);
        map->owners[slot] = (uint16_t)(map->nodes.len - 1);
    }
    return true;
}

static bool add_node(SlotMap *map, Slice line, const RedisUrl *asked, Buf *why) {
    Slice fields[FIELD_COUNT];
    RedisNode node = {0};

    for (size_t i = 0; i < FIELD_COUNT; i++)
        if (!slice_cut(&line, ' ', &fields[i]))
            return fail_as_invalid(why);
    if (has_flag(fields[FIELD_FLAGS], LIT("noaddr")) ||
        has_flag(fields[FIELD_FLAGS], LIT("handshake")))
        return true;
    if (map->nodes.len == REDIS_NODES_MAX || fields[FIELD_ID].len >= sizeof node.id ||
        !parse_address(fields[FIELD_ADDRESS], asked, &node.address) ||
        slice_parse_u64(fields[FIELD_EPOCH], &node.epoch) != OK)
        return fail_as_invalid(why);
    memcpy(node.id, fields[FIELD_ID].ptr, fields[FIELD_ID].len);
    node.is_myself = has_flag(fields[FIELD_FLAGS], LIT("myself"));
    node.has_failed = has_flag(fields[FIELD_FLAGS], LIT("fail"));
    vec_push(&map->nodes, node);
    for (Slice range; slice_cut(&line, ' ', &range);)
        if (!add_slots(map, range, why))
            return false;
    return true;
}

static bool covers_all_slots(const SlotMap *map, Buf *why) {
    for (unsigned slot = 0; slot < REDIS_SLOTS; slot++) {
        if (map->owners[slot] == NO_NODE) {
            buf_printf(why, "slot %u has no primary", slot);
            return false;
        }
        const RedisNode *node = &map->nodes.at[map->owners[slot]];
        if (node->has_failed) {
            buf_printf(why, "the primary of slot %u has failed: ", slot);
            url_write_address(why, slice_of_text(node->address.host), node->address.port);
            return false;
        }
    }
    return true;
}

/* Each node lists the others in an order of its own. */
static SlotMap *sorted_by_slot(const SlotMap *listed) {
    SlotMap *map = mem_zalloc(sizeof *map);
    uint16_t places[REDIS_NODES_MAX];

    memset(places, 0xff, sizeof places);
    for (size_t slot = 0; slot < REDIS_SLOTS; slot++) {
        const uint16_t owner = listed->owners[slot];
        if (places[owner] == NO_NODE) {
            places[owner] = (uint16_t)map->primaries++;
            vec_push(&map->nodes, listed->nodes.at[owner]);
        }
        map->owners[slot] = places[owner];
    }
    for (size_t i = 0; i < listed->nodes.len; i++)
        if (places[i] == NO_NODE)
            vec_push(&map->nodes, listed->nodes.at[i]);
    return map;
}

SlotMap *slot_map_parse(Slice text, const RedisUrl *asked, Buf *why) {
    SlotMap *listed = mem_zalloc(sizeof *listed);
    bool is_valid = true;

    memset(listed->owners, 0xff, sizeof listed->owners);
    for (Slice line; is_valid && slice_cut(&text, '\n', &line);)
        is_valid = !slice_trim(line).len || add_node(listed, slice_trim(line), asked, why);
    if (is_valid && listed->nodes.len == 0)
        is_valid = fail_as_invalid(why);
    SlotMap *map = is_valid && covers_all_slots(listed, why) ? sorted_by_slot(listed) : NULL;
    slot_map_free(listed);
    if (!map || map->primaries <= REDIS_PRIMARIES_MAX)
        return map;
    buf_printf(why, "it has more than %d primaries", REDIS_PRIMARIES_MAX);
    slot_map_free(map);
    return NULL;
}

void slot_map_free(SlotMap *map) {
    if (map)
        vec_done(&map->nodes);
    mem_free(map);
}

bool slot_map_equal(const SlotMap *a, const SlotMap *b) {
    if (memcmp(a->owners, b->owners, sizeof a->owners) != 0)
        return false;
    for (size_t i = 0; i < a->primaries; i++)
        if (strcmp(a->nodes.at[i].id, b->nodes.at[i].id) != 0)
            return false;
    return true;
}

/* If a key has a hash tag, only that counts: what the first braces enclose, unless it is empty. */
unsigned redis_key_slot(Slice key) {
    const size_t brace = slice_find(key, '{');

    if (brace < key.len) {
        const Slice rest = slice_from_at(key, brace + 1);
        const size_t end = slice_find(rest, '}');
        if (end > 0 && end < rest.len)
            key = slice_first(rest, end);
    }
    return crc16((const uint8_t *)key.ptr, key.len) % REDIS_SLOTS;
}
