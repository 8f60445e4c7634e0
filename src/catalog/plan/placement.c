#include "catalog/plan/placement.h"

#include <math.h>

#include "base/arith.h"
#include "base/mem.h"

/* Servers within a tenth of their limits count as equally full. Otherwise all new streams, which
 * are empty, would go to the same ones. */
enum { SHARE_STEPS = 10 };
/* Bytes on a volume for each byte of messages. Tiny messages need less; a higher ratio stems from
 * the catalog and the consumers of a nearly empty server. */
#define VOLUME_PER_BYTE_MAX 4.0

/* ---- servers ---- */

PlanServer *planner_server(const Planner *planner, uint32_t number) {
    if (number > 0 && number <= planner->count && planner->servers[number - 1].number == number)
        return &planner->servers[number - 1];
    for (size_t i = 0; i < planner->count; i++)
        if (planner->servers[i].number == number)
            return &planner->servers[i];
    return NULL;
}

Slice planner_cluster_of(const Planner *planner, uint32_t number) {
    const PlanServer *server = planner->has_clusters ? planner_server(planner, number) : NULL;
    return server ? server->cluster : planner->own_cluster;
}

void server_load_count(ServerLoad *load, const PlanStream *stream, unsigned marks, int change) {
    load->replicas += (uint32_t)change;
    load->ha_assets += stream->replicas > 1 ? (uint32_t)change : 0;
    load->bytes[stream->storage] += (uint64_t)change * stream->bytes;
    load->reserved[stream->storage] += (uint64_t)change * stream->reserved;
    load->taken[stream->storage] += (uint64_t)change * plan_stream_size(stream);
    if (marks & MARK_LEAVING)
        return;
    load->read_replicas += marks & MARK_READ ? (uint32_t)change : 0;
    load->weight[stream->storage] += (uint64_t)change * plan_stream_weight(stream);
}

uint64_t placement_free_bytes(const PlanServer *server, Storage storage) {
    return minus_or_zero(server->room.limit[storage], server->load.taken[storage]);
}

uint64_t placement_unreserved_bytes(const PlanServer *server, Storage storage) {
    return minus_or_zero(server->room.limit[storage], server->load.reserved[storage]);
}

double placement_share(const PlanServer *server, Storage storage, double more) {
    const uint64_t max = server->room.limit[storage];
    return ((double)server->load.weight[storage] + more) / (double)(max ? max : 1);
}

/* ---- tags and zones ---- */

static bool has_tag(const PlanServer *server, Slice tag) {
    for (size_t i = 0; i < server->tag_count; i++)
        if (slice_equal_ignoring_case(server->tags[i], tag))
            return true;
    return false;
}

static bool is_excluding(Slice tag) {
    return tag.len > 0 && tag.ptr[0] == '!';
}

static bool meets(const PlanServer *server, Slice tag) {
    return has_tag(server, slice_from_at(tag, is_excluding(tag))) != is_excluding(tag);
}

bool placement_has_tags(const PlanServer *server, const Slice *tags, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!meets(server, tags[i]))
            return false;
    return !has_tag(server, LIT("!jetstream"));
}

static Slice find_prefixed(const Slice *tags, size_t count, Slice prefix) {
    for (size_t i = 0; i < count && prefix.len > 0; i++)
        if (tags[i].len >= prefix.len &&
            slice_equal_ignoring_case(slice_first(tags[i], prefix.len), prefix))
            return tags[i];
    return (Slice){0};
}

Slice placement_zone(const Planner *planner, const PlanServer *server) {
    return find_prefixed(server->tags, server->tag_count, planner->unique_tag);
}

/* A stream that asks for the tag of a zone wants its replicas together. */
static bool shares_zone(const Planner *planner, const PlanStream *stream, const PlanServer *server,
                        const uint32_t *others, size_t count) {
    const Slice zone = placement_zone(planner, server);

    if (!zone.len || find_prefixed(stream->tags, stream->tag_count, planner->unique_tag).len)
        return false;
    for (size_t i = 0; i < count; i++) {
        const PlanServer *other = planner_server(planner, others[i]);
        if (other && other != server &&
            slice_equal_ignoring_case(placement_zone(planner, other), zone))
            return true;
    }
    return false;
}

static bool shares_zone_with_voter(const Planner *planner, const PlanStream *stream,
                                   const PlanServer *server, uint32_t but) {
    uint32_t voters[ASSIGNED_MAX];
    const size_t count = assignment_wanted(stream->assignment, voters);

    for (size_t i = 0; i < count; i++)
        if (voters[i] != but && shares_zone(planner, stream, server, &voters[i], 1))
            return true;
    return false;
}

Misplacement placement_judge(const Planner *planner, const PlanStream *stream, uint32_t server) {
    const PlanServer *host = planner_server(planner, server);

    if (!host || !host->has_reported)
        return WELL_PLACED;
    if (!placement_has_tags(host, stream->tags, stream->tag_count))
        return MISPLACED_TAGS;
    return shares_zone_with_voter(planner, stream, host, 0) ? MISPLACED_ZONE : WELL_PLACED;
}

Misplacement placement_judge_stream(const Planner *planner, const PlanStream *stream) {
    uint32_t voters[ASSIGNED_MAX];
    const size_t count = assignment_wanted(stream->assignment, voters);
    Misplacement found = WELL_PLACED;

    for (size_t i = 0; i < count && !found; i++)
        found = placement_judge(planner, stream, voters[i]);
    return found;
}

/* ---- room ---- */

static bool is_listed(const PlanStream *stream, const PlanServer *server) {
    return assignment_find(stream->assignment, server->number) >= 0;
}

static uint64_t sum_of(const uint64_t by_storage[2]) {
    return by_storage[STORAGE_FILE] + by_storage[STORAGE_MEMORY];
}

/* Indexes and the heads of records add to the bytes of messages; compression and deduplication take
 * from them. The servers that have the stream show by how much. One that is receiving snapshots
 * shows too much, so the lowest counts. */
static double volume_per_byte(const Planner *planner, const PlanStream *stream) {
    double lowest = INFINITY;

    for (size_t i = 0; i < stream->assignment->count; i++) {
        const PlanServer *host =
            planner_server(planner, replica_server(stream->assignment->replicas[i]));
        const uint64_t stored = host ? sum_of(host->room.stored) : 0;
        if (stored && (double)host->room.volume_used / (double)stored < lowest)
            lowest = (double)host->room.volume_used / (double)stored;
    }
    return lowest == INFINITY ? 1 : lowest < VOLUME_PER_BYTE_MAX ? lowest : VOLUME_PER_BYTE_MAX;
}

/* Replicated memory streams are on the volume too. The last tenth does not rely on the stream being
 * compressed as well as the others. */
static uint64_t lack_of_volume(const Planner *planner, const PlanStream *stream,
                               const PlanServer *server, RoomShare share) {
    const ServerRoom *room = &server->room;

    if (!room->volume_size || (!stream->bytes && share == ROOM_ALL))
        return 0;
    const uint64_t coming = minus_or_zero(sum_of(server->load.bytes), sum_of(room->stored)) +
                            (is_listed(stream, server) ? 0 : stream->bytes);
    const double ratio = volume_per_byte(planner, stream);
    const double bytes = (double)room->volume_used +
                         (double)coming * (share == ROOM_NINE_TENTHS && ratio < 1 ? 1 : ratio);
    return room_lacking(room->volume_size, bytes < (double)INT64_MAX ? (uint64_t)bytes : INT64_MAX,
                        share);
}

/* A server that takes the place of another one must get all that the other one had. */
static bool may_repair_fill(const Planner *planner, const PlanStream *stream,
                            const PlanServer *server) {
    const Storage storage = stream->storage;
    uint32_t voters[ASSIGNED_MAX];
    size_t left = 0;

    for (size_t i = assignment_wanted(stream->assignment, voters); i-- > 0;) {
        const PlanServer *voter = planner_server(planner, voters[i]);
        if (!voter || voter->use >= USE_ENDED)
            continue;
        if (server->load.bytes[storage] + stream->bytes <= voter->load.bytes[storage])
            return true;
        left++;
    }
    return left < 2 || !stream->bytes;
}

/* A replica that is listed there counts in the load already. */
RoomLack placement_lack(const Planner *planner, const PlanStream *stream, const PlanServer *server,
                        RoomNeed need) {
    const Storage storage = stream->storage;
    const ServerLoad *load = &server->load;
    const uint64_t limit = server->room.limit[storage];
    RoomShare share = need >= NEED_TENTH ? ROOM_NINE_TENTHS : ROOM_ALL;
    uint64_t bytes = 0; /* that must fit into the limit */

    if (is_listed(stream, server))
        return (RoomLack){0};
    if (need == NEED_REPAIR && may_repair_fill(planner, stream, server))
        share = ROOM_ALL;
    else if (need == NEED_REPAIR)
        bytes = load->bytes[storage] + stream->bytes;
    else if (need == NEED_LIMIT && stream->bytes)
        bytes = load->taken[storage] + stream->bytes;
    else if (need == NEED_TENTH || (need == NEED_ROOM && plan_stream_size(stream)))
        bytes = load->taken[storage] + plan_stream_size(stream);
    const uint64_t of_messages = room_lacking(limit, bytes, share);
    const uint64_t of_reservations =
        stream->reserved ? room_lacking(limit, load->reserved[storage] + stream->reserved, ROOM_ALL)
                         : 0;
    return (RoomLack){of_messages > of_reservations ? of_messages : of_reservations,
                      need >= NEED_ROOM ? lack_of_volume(planner, stream, server, share) : 0};
}

RoomLack placement_excess(const Planner *planner, const PlanStream *stream,
                          const PlanServer *server, RoomShare share) {
    const Storage storage = stream->storage;
    return (RoomLack){room_lacking(server->room.limit[storage], server->load.bytes[storage], share),
                      lack_of_volume(planner, stream, server, share)};
}

static bool has_room(const Planner *planner, const PlanStream *stream, const PlanServer *server,
                     RoomNeed need) {
    const RoomLack lack = placement_lack(planner, stream, server, need);
    return !lack.of_limit && !lack.of_volume;
}

/* ---- the rules for any replica ---- */

static bool lacks_account(const Planner *planner, const PlanStream *stream,
                          const PlanServer *server) {
    return stream->lacks_account && stream->lacks_account[server - planner->servers];
}

static Obstacle check_tags(const PlanServer *server, const Slice *tags, size_t count) {
    if (!placement_has_tags(server, NULL, 0))
        return OBSTACLE_EXCLUDED;
    return placement_has_tags(server, tags, count) ? OBSTACLE_NONE : OBSTACLE_TAGS;
}

static Obstacle check_limits(const Planner *planner, const PlanStream *stream,
                             const PlanServer *server, RoomNeed need) {
    if (server->room.limit[stream->storage] == 0)
        return OBSTACLE_ROOM;
    if (is_listed(stream, server))
        return OBSTACLE_NONE;
    if (!planner->ignores_room && !has_room(planner, stream, server, need))
        return OBSTACLE_ROOM;
    if (server->room.is_memory_full && need != NEED_NOTHING)
        return OBSTACLE_MEMORY;
    return stream->replicas > 1 && planner->ha_assets_max > 0 &&
                   server->load.ha_assets >= planner->ha_assets_max
               ? OBSTACLE_HA_ASSETS
               : OBSTACLE_NONE;
}

/* The first value that differs decides, and the lower one is better. */
typedef struct Rank {
    uint64_t values[9];
} Rank;

static bool is_better(const Rank *a, const Rank *b) {
    for (size_t i = 0; i < sizeof a->values / sizeof a->values[0]; i++)
        if (a->values[i] != b->values[i])
            return a->values[i] < b->values[i];
    return false;
}

static double share_with(const PlanStream *stream, const PlanServer *server) {
    return placement_share(server, stream->storage, (double)plan_stream_weight(stream));
}

/* is_open: by position. NULL: none is. */
static const PlanServer *best_of(const Planner *planner, const PlanStream *stream,
                                 const bool *is_open, bool is_read) {
    const PlanServer *best = NULL;
    double lowest = INFINITY;
    Rank best_rank = {0};

    for (size_t i = 0; i < planner->count; i++)
        if (is_open[i] && share_with(stream, &planner->servers[i]) < lowest)
            lowest = share_with(stream, &planner->servers[i]);
    for (size_t i = 0; i < planner->count; i++) {
        const PlanServer *server = &planner->servers[i];
        if (!is_open[i])
            continue;
        const double above = share_with(stream, server) - lowest;
        const Rank rank = {{
            !server->is_online,
            server->is_unfit || server->has_broken_link ||
                placement_lack(planner, stream, server, NEED_ROOM).of_limit ||
                server->load.taken[stream->storage] > server->room.limit[stream->storage],
            lacks_account(planner, stream, server),
            lack_of_volume(planner, stream, server, ROOM_ALL) > 0,
            lack_of_volume(planner, stream, server, ROOM_NINE_TENTHS) > 0,
            above < 1 ? (uint64_t)(above * SHARE_STEPS) : SHARE_STEPS,
            is_read ? server->load.read_replicas : 0,
            server->load.replicas,
            UINT64_MAX - placement_unreserved_bytes(server, stream->storage),
        }};
        if (!best || is_better(&rank, &best_rank)) {
            best = server;
            best_rank = rank;
        }
    }
    return best;
}

/* ---- all voters of a stream ---- */

typedef struct Choice {
    const Planner *planner;
    const PlanStream *stream;
    PlacementGoal goal;
    Slice cluster;      /* empty: any */
    unsigned obstacles; /* that were met, a bit each */
    bool *is_unmet;     /* by tag of the stream: it has ruled a server out */
} Choice;

static bool is_kept(const PlacementGoal *goal, const PlanServer *server) {
    for (size_t i = 0; i < goal->kept_count; i++)
        if (goal->kept[i] == server->number)
            return true;
    return false;
}

static Obstacle check_voter(Choice *choice, const PlanServer *server) {
    const PlanStream *stream = choice->stream;
    const PlacementGoal *goal = &choice->goal;
    const bool stays = is_kept(goal, server);

    if (server->use >= USE_ENDED)
        return OBSTACLE_ELSEWHERE;
    if (stays && goal->keeps_all)
        return OBSTACLE_NONE;
    if (server->number == goal->avoided ||
        (choice->cluster.len && !slice_equal(server->cluster, choice->cluster)))
        return OBSTACLE_ELSEWHERE;
    if (server->use == USE_EVACUATED && !stays)
        return OBSTACLE_EVACUATED;
    const Obstacle of_tags = check_tags(server, stream->tags, stream->tag_count);
    for (size_t i = 0; of_tags == OBSTACLE_TAGS && i < stream->tag_count; i++)
        choice->is_unmet[i] |= !meets(server, stream->tags[i]);
    if (of_tags || stays)
        return of_tags;
    if (!server->is_online) {
        choice->obstacles |= 1u << OBSTACLE_OFFLINE;
        if (!goal->takes_offline || !server->has_reported)
            return OBSTACLE_OFFLINE;
    }
    if (server->number == stream->barred)
        return OBSTACLE_BARRED;
    return check_limits(choice->planner, stream, server, goal->need);
}

static bool choose_in_cluster(Choice *choice, uint32_t *out) {
    const Planner *planner = choice->planner;
    const PlacementGoal *goal = &choice->goal;
    bool *is_open = mem_zalloc(planner->count + 1); /* it suits, and was not chosen */
    size_t chosen = 0;

    for (size_t i = 0; i < planner->count; i++) {
        const Obstacle obstacle = check_voter(choice, &planner->servers[i]);
        choice->obstacles |= 1u << obstacle;
        is_open[i] = !obstacle;
    }
    for (size_t i = 0; i < goal->kept_count && chosen < goal->count; i++) {
        const PlanServer *kept = planner_server(planner, goal->kept[i]);
        if (!kept || !is_open[kept - planner->servers])
            continue;
        out[chosen++] = kept->number;
        is_open[kept - planner->servers] = false;
    }
    while (chosen < goal->count) {
        for (size_t i = 0; i < planner->count; i++) {
            if (is_open[i] &&
                shares_zone(planner, choice->stream, &planner->servers[i], out, chosen)) {
                choice->obstacles |= 1u << OBSTACLE_ZONE;
                is_open[i] = false;
            }
        }
        const PlanServer *best = best_of(planner, choice->stream, is_open, false);
        /* Offline servers come last, so those before the first one must be a majority. */
        if (!best || (!best->is_online && chosen <= goal->count / 2))
            break;
        out[chosen++] = best->number;
        is_open[best - planner->servers] = false;
    }
    mem_free(is_open);
    return chosen == goal->count;
}

static bool is_first_of_cluster(const Planner *planner, size_t at) {
    for (size_t i = 0; i < at; i++)
        if (slice_equal(planner->servers[i].cluster, planner->servers[at].cluster))
            return false;
    return true;
}

static bool choose_elsewhere(Choice *choice, uint32_t *out) {
    const Slice home = choice->cluster;

    choice->goal.keeps_all = false;
    for (size_t i = 0; i < choice->planner->count; i++) {
        choice->cluster = choice->planner->servers[i].cluster;
        if (!slice_equal(choice->cluster, home) && is_first_of_cluster(choice->planner, i) &&
            choose_in_cluster(choice, out))
            return true;
    }
    return false;
}

static void write_tags(Buf *out, const char *what, const Choice *choice, bool is_excluded) {
    const char *separator = "";

    for (size_t i = 0; i < choice->stream->tag_count; i++) {
        const Slice tag = choice->stream->tags[i];
        if (!choice->is_unmet[i] || is_excluding(tag) != is_excluded)
            continue;
        buf_printf(out, "%s'%.*s'", *separator ? separator : what,
                   SLICE_ARG(slice_from_at(tag, is_excluded)));
        separator = ", ";
    }
    if (*separator)
        buf_append_char(out, ']');
}

static void write_why(Buf *out, const Choice *choice) {
    static const struct {
        Obstacle obstacle;
        const char *text;
    } words[] = {
        {OBSTACLE_OFFLINE, "peer offline"},          {OBSTACLE_EXCLUDED, "exclude tag set"},
        {OBSTACLE_ROOM, "insufficient storage"},     {OBSTACLE_ZONE, "server tag not unique"},
        {OBSTACLE_HA_ASSETS, "miscellaneous issue"}, {OBSTACLE_EVACUATED, "peer evacuated"},
        {OBSTACLE_MEMORY, "memory is full"},
    };

    buf_append_lit(out, "no suitable peers for placement");
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (choice->obstacles >> words[i].obstacle & 1)
            buf_printf(out, ", %s", words[i].text);
    write_tags(out, ", tags not matched [", choice, false);
    write_tags(out, ", tags excluded [", choice, true);
}

Status placement_choose(const Planner *planner, const PlanStream *stream, const PlacementGoal *goal,
                        uint32_t *out_servers, Buf *out_why) {
    const bool has_choice = planner->has_clusters && !stream->cluster.len;
    Choice choice = {
        .planner = planner,
        .stream = stream,
        .goal = *goal,
        .cluster = has_choice ? planner_cluster_of(planner, goal->cluster_of) : stream->cluster,
        .is_unmet = mem_zalloc(stream->tag_count + 1),
    };
    const bool is_found =
        goal->count <= STREAM_REPLICAS_MAX &&
        (choose_in_cluster(&choice, out_servers) ||
         (has_choice && goal->may_overflow && choose_elsewhere(&choice, out_servers)));

    if (!is_found && out_why)
        write_why(out_why, &choice);
    mem_free(choice.is_unmet);
    return is_found ? OK : ERR_NOT_FOUND;
}

/* ---- one replica ---- */

const char *obstacle_text(Obstacle obstacle) {
    static const char *const texts[] = {
        [OBSTACLE_NONE] = "can take it",
        [OBSTACLE_ELSEWHERE] = "is not a spare server of that cluster",
        [OBSTACLE_EVACUATED] = "is evacuated",
        [OBSTACLE_EXCLUDED] = "has the tag !jetstream",
        [OBSTACLE_TAGS] = "lacks the stream's tags",
        [OBSTACLE_OFFLINE] = "is offline",
        [OBSTACLE_ROOM] = "lacks room",
        [OBSTACLE_MEMORY] = "has no memory for more data",
        [OBSTACLE_HA_ASSETS] = "is at max_ha_assets",
        [OBSTACLE_ZONE] = "is in the zone of another replica",
        [OBSTACLE_ACCOUNT] = "lacks the account",
        [OBSTACLE_UNFIT] = "has disk trouble or is shutting down",
        [OBSTACLE_BARRED] = "has just had a move of this stream taken back",
        [OBSTACLE_JUST_BACK] = "has only just come back",
    };
    return texts[obstacle];
}

static bool is_for_read_replica(const PlanStream *stream, Vacancy vacancy) {
    return !vacancy.from || assignment_only_reads_on(stream->assignment, vacancy.from);
}

/* It has no replica, or one of that kind that was about to leave and can stay instead. */
static bool is_spare(const PlanStream *stream, const PlanServer *server, bool is_read) {
    const int at = assignment_find(stream->assignment, server->number);
    return at < 0 || (stream->assignment->marks[at] & ~MARK_SEED) ==
                         (MARK_LEAVING | (is_read ? MARK_READ : 0));
}

/* Servers that were down together, as in one zone or rack, come back one by one. The first must not
 * get the replicas of the others, so the time in which both were missed does not count. */
static bool is_just_back(const Planner *planner, Vacancy vacancy, const PlanServer *server) {
    if (!vacancy.patience_ns)
        return false;
    const uint64_t missed_ns = planner_server(planner, vacancy.from)->missed_ns;
    const uint64_t before_ns = minus_or_zero(missed_ns, server->back_ns);
    const uint64_t together_ns = server->away_ns < before_ns ? server->away_ns : before_ns;
    return missed_ns - together_ns < vacancy.patience_ns;
}

Obstacle placement_obstacle(const Planner *planner, const PlanStream *stream, Vacancy vacancy,
                            const PlanServer *server) {
    const bool is_read = is_for_read_replica(stream, vacancy);
    const Slice cluster =
        vacancy.from ? planner_cluster_of(planner, vacancy.from) : vacancy.cluster;

    if (server->use >= USE_ENDED || !is_spare(stream, server, is_read) ||
        !slice_equal(planner_cluster_of(planner, server->number), cluster))
        return OBSTACLE_ELSEWHERE;
    if (server->use == USE_EVACUATED)
        return OBSTACLE_EVACUATED;
    /* The stream's tags describe the servers of its voters, often by their region. */
    Obstacle obstacle = check_tags(server, stream->tags, is_read ? 0 : stream->tag_count);
    if (obstacle)
        return obstacle;
    if (!server->is_online)
        return OBSTACLE_OFFLINE;
    obstacle =
        check_limits(planner, stream, server, vacancy.share == ROOM_ALL ? NEED_ROOM : NEED_TENTH);
    if (obstacle)
        return obstacle;
    if (!is_read && shares_zone_with_voter(planner, stream, server, vacancy.from) &&
        (vacancy.leaves_zone || !shares_zone(planner, stream, server, &vacancy.from, 1)))
        return OBSTACLE_ZONE;
    if (lacks_account(planner, stream, server))
        return OBSTACLE_ACCOUNT;
    if (server->is_unfit)
        return OBSTACLE_UNFIT;
    if (server->number == stream->barred)
        return OBSTACLE_BARRED;
    return is_just_back(planner, vacancy, server) ? OBSTACLE_JUST_BACK : OBSTACLE_NONE;
}

uint32_t placement_fill(const Planner *planner, const PlanStream *stream, Vacancy vacancy) {
    bool *is_open = mem_zalloc(planner->count + 1);
    const PlanServer *best = NULL;

    for (size_t i = 0; i < planner->count && !best; i++) {
        is_open[i] = !placement_obstacle(planner, stream, vacancy, &planner->servers[i]);
        if (is_open[i] && is_listed(stream, &planner->servers[i])) /* it saves a copy */
            best = &planner->servers[i];
    }
    if (!best)
        best = best_of(planner, stream, is_open, is_for_read_replica(stream, vacancy));
    mem_free(is_open);
    return best ? best->number : 0;
}
