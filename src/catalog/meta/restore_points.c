#include "catalog/meta/restore_points.h"

#include "base/bytes.h"
#include "base/log.h"
#include "catalog/catalog_private.h"
#include "io/offload.h"
#include "journal/raft/replica_renew.h"
#include "proto/timefmt.h"
#include "store/format/restored_file.h"

/* A point is a time, or one of these. Blocks of different stores cannot be compared. */
enum { POINT_NEWEST = 0, POINT_BLOCK = -1 };

/* CATALOG_RESTORE_POINT, little-endian. Release 0.3 sends only the first field. */
typedef struct __attribute__((packed)) Point {
    int64_t at;
    uint8_t is_latest;
} Point;

typedef struct HeardPoint {
    Point point;
    uint64_t heard_ns;
} HeardPoint;

struct RestorePoints {
    Catalog *catalog;
    bool has_file;
    Point own;
    Map64 heard; /* number of a member -> HeardPoint */
    OffloadJob removal;
    const char *dir;
};

static void remove_file(OffloadJob *job) {
    const char *dir = CONTAINER_OF(job, RestorePoints, removal)->dir;
    Status status = restored_file_remove(dir);
    if (status != OK)
        LOG_WARNING("The file RESTORED cannot be removed:", "%s; remove it from \"%s\"",
                    status_text(status), dir);
}

RestorePoints *restore_points_new(Catalog *catalog) {
    RestorePoints *points = mem_zalloc(sizeof *points);
    RestoredFile file = {0};

    points->catalog = catalog;
    points->dir = catalog->js->options->journal.log.dir;
    points->removal = (OffloadJob){.run = remove_file, .home = catalog->js->home};
    points->has_file = restored_file_read(points->dir, &file) == OK;
    points->own = (Point){file.block ? POINT_BLOCK : file.at_ns, file.is_latest};
    return points;
}

void restore_points_free(RestorePoints *points) {
    map64_done_with_values(&points->heard);
    mem_free(points);
}

void restore_points_tick(RestorePoints *points) {
    const Catalog *catalog = points->catalog;
    const RemoteOps *remote = catalog->js->remote_ops;

    if (!points->has_file)
        return;
    if (journal_leader(&catalog->group) && !journal_is_damaged(&catalog->group)) {
        points->has_file = false;
        offload_submit(catalog->js->options->journal.log.offload, &points->removal);
        return;
    }
    remote->tell(remote->cookie, (Slice){0}, CATALOG_RESTORE_POINT,
                 slice_from(&points->own, sizeof points->own));
}

void restore_points_on_message(RestorePoints *points, Slice server, Slice body) {
    const Catalog *catalog = points->catalog;
    const Member *member = catalog->members ? members_find_peer(catalog->members, server) : NULL;

    if (!member || body.len < sizeof(uint64_t))
        return;
    HeardPoint *heard = mem_alloc(sizeof *heard);
    *heard = (HeardPoint){
        {(int64_t)bytes_get_u64(body.ptr), body.len >= sizeof(Point) && body.ptr[sizeof(int64_t)]},
        catalog->js->home->now_ns};
    mem_free(map64_put(&points->heard, member->server->number, heard));
}

/* NULL: its store is not from a backup. */
static const Point *restored_to(const RestorePoints *points, const Member *member) {
    const Catalog *catalog = points->catalog;
    const HeardPoint *heard = map64_get(&points->heard, member->server->number);

    if (member->server->number == members_own_number(catalog->members))
        return points->has_file ? &points->own : NULL;
    return heard && catalog->js->home->now_ns - heard->heard_ns < SERVER_SILENCE_NS ? &heard->point
                                                                                    : NULL;
}

static bool is_online(const RestorePoints *points, const Member *member) {
    return !member_is_gone(member) && catalog_is_online(points->catalog, member->server->number);
}

/* False: the member is not online. */
static bool find_point(const RestorePoints *points, const Member *member, int64_t *out_point) {
    const Point *point = restored_to(points, member);
    *out_point = point ? point->at : POINT_NEWEST;
    return is_online(points, member);
}

bool restore_points_cover_all(const RestorePoints *points) {
    const Member *member;

    for (size_t i = 0; (member = members_at(points->catalog->members, i)) != NULL; i++)
        if (is_online(points, member) && !restored_to(points, member))
            return false;
    return true;
}

bool restore_points_differ(const RestorePoints *points) {
    const Catalog *catalog = points->catalog;
    const int64_t own = points->has_file ? points->own.at : POINT_NEWEST;
    const Member *member;
    bool are_equal = true, goes_back = false;
    int64_t at;

    if (!catalog->members || journal_leader(&catalog->group))
        return false;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        const Point *point = restored_to(points, member);
        if (!find_point(points, member, &at))
            continue;
        are_equal &= at == own;
        goes_back |= point && at != POINT_NEWEST && !point->is_latest;
    }
    return goes_back && !are_equal;
}

bool restore_points_write_trouble(const RestorePoints *points, Buf *out) {
    const Member *member;
    int64_t point;

    if (!restore_points_differ(points))
        return false;
    buf_append_lit(out, "The stores were restored to different points in time. Restore all with "
                        "the same --at (`holdwater restore --plan` finds one), or run "
                        "`holdwater rescue` to continue from the newest");
    for (size_t i = 0; (member = members_at(points->catalog->members, i)) != NULL; i++) {
        if (!find_point(points, member, &point))
            continue;
        buf_printf(out, "; \"%.*s\" is at ", SLICE_ARG(member_name(member)));
        if (point == POINT_NEWEST || point == POINT_BLOCK)
            buf_append(out,
                       point == POINT_BLOCK ? LIT("a block (--seq)") : LIT("its newest state"));
        else
            time_write(out, point);
    }
    return true;
}
