/* A hub passes a message on to every leafnode that is not of the sender's cluster. If two clusters
 * of a super-cluster dial it, their messages arrive twice, unless both tell it the same name.
 *
 * That name cannot be the default: during a rolling upgrade one cluster would have two names, and
 * get its own messages twice. So once all servers are upgraded, each subscribes to a marker,
 *
 *   $LDS.HW.<id of the meta group>.<hash of the account>.<hash of the cluster>
 *
 * which hubs pass to other clusters whatever the permissions. A server that gets a marker of its
 * own super-cluster connects again under the shared name. One without JetStream does not know the
 * id, and follows the other servers of its cluster. */
#include "base/hash.h"
#include "leafnode/leaf_private.h"
#include "proto/subject.h"
#include "stream/call/jetstream_root.h"

/* While the id is not known. */
#define LOOK_NS ((uint64_t)200 * NS_PER_MS)

enum { TOKEN_ID = 2, TOKEN_ACCOUNT, TOKEN_CLUSTER };

static uint64_t hash_of(Slice name) {
    return hash_checksum(name.ptr, name.len);
}

/* 0: it is none. */
static uint64_t number_at(Slice marker, size_t token) {
    uint64_t number;
    return slice_parse_u64(subject_token(marker, token), &number) == OK ? number : 0;
}

/* 0: not known, or a server may be too old to follow. */
static uint64_t own_id(const LeafConn *leaf) {
    const Worker *home = leaf->leafnodes->home;

    if (leaf->account->shared_id || !home->jetstream)
        return leaf->account->shared_id;
    return atomic_count_get(&home->all[0]->jetstream->shared_id);
}

void leaf_choose_name(LeafConn *leaf) {
    LeafRemoteOptions *options = &leaf->target->options;
    Buf name = {0};

    if (!leaf->leafnodes->facts->has_gateway || options->is_hub || options->cluster_name.len)
        return;
    leaf->naming = leaf->account->shared_id ? LEAF_NAME_SHARED : LEAF_NAME_OF_CLUSTER;
    if (leaf->naming == LEAF_NAME_OF_CLUSTER)
        return;
    buf_printf(&name, "super-cluster-%016llx", (unsigned long long)leaf->account->shared_id);
    options->cluster_name = arena_copy(leaf->target->arena, buf_slice(&name));
    buf_done(&name);
}

bool leaf_follow_marker(LeafConn *leaf, Slice subject) {
    if (leaf->naming != LEAF_NAME_OF_CLUSTER || !slice_starts_with(subject, LEAF_MARKER_PREFIX) ||
        number_at(subject, TOKEN_ACCOUNT) != hash_of(account_name(leaf->account->account)))
        return false;
    const uint64_t id = number_at(subject, TOKEN_ID), own = own_id(leaf);
    const bool is_ours =
        own ? id == own
            : id && number_at(subject, TOKEN_CLUSTER) == hash_of(leaf->leafnodes->facts->cluster);
    if (!is_ours)
        return false;
    leaf->account->shared_id = id;
    LEAF_LOG(leaf, LOG_INFO_LEVEL,
             "Another cluster of this super-cluster dials this hub too: connecting again under a "
             "shared name, so that messages do not arrive twice");
    leaf_close(leaf, "Cluster Name Changed", NULL);
    return true;
}

static void send_marker(LeafConn *leaf, uint64_t id) {
    Buf marker = {0}, line = {0};

    buf_append(&marker, LEAF_MARKER_PREFIX);
    buf_printf(&marker, "%llu.%llu.%llu", (unsigned long long)id,
               (unsigned long long)hash_of(account_name(leaf->account->account)),
               (unsigned long long)hash_of(leaf->leafnodes->facts->cluster));
    leaf_write_sub(&line, buf_slice(&marker), (Slice){0}, 1);
    conn_append(&leaf->conn, buf_slice(&line));
    buf_done(&marker);
    buf_done(&line);
}

void leaf_tell_marker(LeafConn *leaf) {
    Worker *home = leaf->leafnodes->home;
    Slice subject;
    void *sub;

    if (leaf->naming == LEAF_NAME_FIXED)
        return;
    const uint64_t id = own_id(leaf);
    if (id == 0) {
        if (leaf->leafnodes->facts->has_jetstream)
            timer_set(home, &leaf->marker_timer, home->now_ns + LOOK_NS);
        return;
    }
    send_marker(leaf, id);
    for (size_t at = 0; map_next(&leaf->subs, &at, &subject, &sub);)
        if (leaf_follow_marker(leaf, subject))
            return;
}

void leaf_on_marker_timer(Timer *timer) {
    leaf_tell_marker(CONTAINER_OF(timer, LeafConn, marker_timer));
}
