/* Replies to requests that have passed a gateway of nats-server on their way to the other side.
 *
 * Such a request may overtake the interest in its reply. So while that interest is new, the gateway
 * writes the way back in front of the reply subject: "_GR_.<cluster>.<server>.<subject>". Receivers
 * here see only the subject. For a while the connection wants it, and sends it by that way. */
#include "leafnode/leaf_private.h"
#include "proto/subject.h"

enum {
    CLUSTER_END = 11, /* both hashes have six characters */
    SERVER_END = 18,
    /* A connection has at most so many. Beyond that the oldest goes, and its reply follows the
     * interest. */
    WAYS_MAX = 4096,
};

/* As nats-server: by then the interest has come. */
#define WAY_NS ((uint64_t)2 * NS_PER_S)

typedef struct Way {
    Link link;
    uint64_t due_ns;
    size_t len;
    char reply[]; /* as the gateway wrote it */
} Way;

struct LeafWays {
    LeafConn *leaf;
    Map by_subject;
    List by_age;
    Timer timer;
};

Slice leaf_plain_reply(Slice reply) {
    const bool has_way = reply.len > SERVER_END + 1 && slice_starts_with(reply, LIT("_GR_.")) &&
                         reply.ptr[CLUSTER_END] == '.' && reply.ptr[SERVER_END] == '.';
    return has_way ? slice_from_at(reply, SERVER_END + 1) : reply;
}

static void forget(LeafWays *ways, Way *way) {
    const Slice subject = leaf_plain_reply(slice_from(way->reply, way->len));
    (void)map_remove(&ways->by_subject, subject);
    list_remove(&way->link);
    leaf_drop_implied_sub(ways->leaf, subject);
    mem_free(way);
}

static void on_timer(Timer *timer) {
    LeafWays *ways = CONTAINER_OF(timer, LeafWays, timer);
    Worker *home = ways->leaf->port.home;
    LIST_FOR_EACH(link, &ways->by_age) {
        Way *way = CONTAINER_OF(link, Way, link);
        if (way->due_ns > home->now_ns) {
            timer_set(home, timer, way->due_ns);
            return;
        }
        forget(ways, way);
    }
    leaf_forget_ways(ways->leaf);
}

static LeafWays *ways_of(LeafConn *leaf) {
    if (leaf->ways)
        return leaf->ways;
    LeafWays *ways = leaf->ways = mem_zalloc(sizeof *ways);
    ways->leaf = leaf;
    list_init(&ways->by_age);
    timer_init(&ways->timer, on_timer);
    timer_set(leaf->port.home, &ways->timer, leaf->port.home->now_ns + WAY_NS);
    return ways;
}

void leaf_keep_way(LeafConn *leaf, Slice reply) {
    const Slice subject = leaf_plain_reply(reply);
    if (subject.len > LEAF_SUB_BYTES_MAX || !subject_is_literal(subject) ||
        !permissions_may_publish(leaf->rules.send, subject))
        return;
    LeafWays *ways = ways_of(leaf);
    Way *way = map_get(&ways->by_subject, subject);
    if (way) {
        list_remove(&way->link);
    } else {
        if (ways->by_subject.len == WAYS_MAX)
            forget(ways, CONTAINER_OF(ways->by_age.next, Way, link));
        way = mem_alloc(sizeof *way + reply.len);
        way->len = reply.len;
    }
    memcpy(way->reply, reply.ptr, reply.len);
    way->due_ns = leaf->port.home->now_ns + WAY_NS;
    list_push_back(&ways->by_age, &way->link);
    (void)map_put(&ways->by_subject, leaf_plain_reply(slice_from(way->reply, way->len)), way);
    leaf_imply_sub(leaf, subject);
}

Slice leaf_with_way(const LeafWays *ways, Slice subject) {
    const Way *way = map_get(&ways->by_subject, subject);
    return way ? slice_from(way->reply, way->len) : subject;
}

void leaf_forget_ways(LeafConn *leaf) {
    LeafWays *ways = leaf->ways;
    if (!ways)
        return;
    LIST_FOR_EACH(link, &ways->by_age) {
        mem_free(CONTAINER_OF(link, Way, link));
    }
    map_done(&ways->by_subject);
    timer_cancel(leaf->port.home, &ways->timer);
    mem_free(ways);
    leaf->ways = NULL;
}
