/* The commands for one set, and SMOVE. */
#include "redis/commands/elements.h"

static Collection *open_set(Unit *unit, Slice key) {
    return collection_open(unit, key, COLLECTION_SET);
}

void command_sadd(Unit *unit, RedisArgs args) {
    Collection *set = open_set(unit, args.at[1]);
    uint64_t added = 0;

    if (!set)
        return;
    for (size_t i = 2; i < args.len && !unit_has_failed(unit); i++)
        added += collection_put(set, &(Element){.name = args.at[i]});
    reply_count(unit, added);
}

void command_srem(Unit *unit, RedisArgs args) {
    remove_names(unit, args, COLLECTION_SET);
}

void command_scard(Unit *unit, RedisArgs args) {
    reply_len(unit, args.at[1], COLLECTION_SET);
}

void command_sismember(Unit *unit, RedisArgs args) {
    reply_has_name(unit, args, COLLECTION_SET);
}

void command_smismember(Unit *unit, RedisArgs args) {
    Collection *set = open_set(unit, args.at[1]);
    Element member;

    if (!set)
        return;
    resp_write_array(unit_out(unit), args.len - 2);
    for (size_t i = 2; i < args.len && !unit_has_failed(unit); i++)
        reply_count(unit, collection_find(set, args.at[i], &member));
}

void command_smembers(Unit *unit, RedisArgs args) {
    Collection *set = open_set(unit, args.at[1]);

    if (!set)
        return;
    resp_write_set(unit_out(unit), collection_len(set));
    write_ranks(unit, set, all_ranks(set), false, SHOW_NAME, false);
}

void command_smove(Unit *unit, RedisArgs args) {
    Collection *from = open_set(unit, args.at[1]);
    Element member;

    if (!from)
        return;
    Collection *to = collection_len(from) ? open_set(unit, args.at[2]) : from;
    if (!to)
        return;
    const bool is_member = collection_find(from, args.at[3], &member);
    if (is_member && to != from) {
        (void)collection_remove(from, args.at[3]);
        (void)collection_put(to, &(Element){.name = args.at[3]});
    }
    reply_count(unit, is_member);
}
