/* /subsz: stats of the interest structures, and the subscriptions themselves. The workers copy
 * them into a heap, and the main worker takes the lowest until the page is full, both in steps. */

#include "base/vec.h"
#include "bus/bus.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json_members.h"
#include "proto/subject.h"

enum { PARTS_PER_STEP = 8, SUBS_PER_STEP = 2000, ITEMS_PER_STEP = 512 };

typedef struct Item {
    Slice account, subject, queue, sid;
    uint64_t msgs, max, cid;
} Item;

typedef struct Subsz {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    bool is_listing;
    int64_t offset, limit;
    Buf test, account;
    BusStats sum;
    size_t account_at;
    uint32_t sub_at;
    Slice account_name;  /* of account_at, in arena */
    size_t looks;        /* at subscriptions, in this step */
    uint64_t walked;     /* subscriptions, in all steps */
    Arena *arena;        /* of the items */
    VEC(Item *) items;   /* a binary heap, the lowest first */
    size_t total;        /* of items, before any was taken */
    size_t from, at, to; /* the page and the next item, by rank; to is 0 until the page is begun */
} Subsz;

static bool is_before(const Item *x, const Item *y) {
    int order = x->account.ptr == y->account.ptr ? 0 : slice_compare(x->account, y->account);
    order = order ? order : slice_compare(x->subject, y->subject);
    order = order ? order : slice_compare(x->queue, y->queue);
    order = order ? order : slice_compare(x->sid, y->sid);
    return order ? order < 0 : x->cid < y->cid;
}

/* Puts item into a hole at the bottom of the heap, or above it. */
static void sift_up(Item **heap, size_t hole, Item *item) {
    for (; hole > 0 && is_before(item, heap[(hole - 1) / 2]); hole = (hole - 1) / 2)
        heap[hole] = heap[(hole - 1) / 2];
    heap[hole] = item;
}

static const Item *take_lowest(Subsz *all) {
    Item **heap = all->items.at, *lowest = heap[0], *last = vec_pop(&all->items);
    size_t hole = 0;
    for (size_t child; (child = 2 * hole + 1) < all->items.len; hole = child) {
        if (child + 1 < all->items.len && is_before(heap[child + 1], heap[child]))
            child++;
        heap[hole] = heap[child];
    }
    sift_up(heap, hole, last);
    return lowest;
}

static void add_sub(void *cookie, Sub *sub) {
    Subsz *all = cookie;
    Slice test = buf_slice(&all->test);
    all->looks++;
    if (sub->port->ops->gateway) /* /gatewayz has those of other clusters */
        return;
    all->walked++;
    if (!all->is_listing || (test.len && !subject_matches(sub_subject(sub), test)))
        return;
    Item *item = arena_alloc(all->arena, sizeof *item);
    *item = (Item){.account = all->account_name,
                   .subject = arena_copy(all->arena, sub_subject(sub)),
                   .queue = arena_copy(all->arena, queue_name(sub_queue(sub))),
                   .sid = arena_copy(all->arena, sub_sid(sub)),
                   .msgs = sub->delivered,
                   .max = sub_is_of_server(sub) ? 0 : sub->max,
                   .cid = sub->port->id};
    vec_push(&all->items, item);
    sift_up(all->items.at, all->items.len - 1, item);
}

static void write_item(Buf *out, const Item *item) {
    buf_append_char(out, '{');
    json_add_text(out, "account", item->account);
    json_add_text(out, "account_tag", item->account);
    json_add_text(out, "subject", item->subject);
    json_add_text_unless_empty(out, "qgroup", item->queue);
    json_add_text(out, "sid", item->sid);
    json_add_u64(out, "msgs", item->msgs);
    if (item->max)
        json_add_u64(out, "max", item->max);
    if (item->cid)
        json_add_u64(out, "cid", item->cid);
    buf_append_char(out, '}');
}

static void add_stats(Subsz *all, const Worker *here) {
    BusStats stats;
    bus_stats(here->bus, &stats);
    all->sum.subscriptions += stats.subscriptions;
    all->sum.cache_entries += stats.cache_entries;
    all->sum.inserts += stats.inserts;
    all->sum.removes += stats.removes;
    all->sum.matches += stats.matches;
    all->sum.cache_hits += stats.cache_hits;
    all->sum.fanout_sum += stats.fanout_sum;
    all->sum.fanout_count += stats.fanout_count;
    if (stats.fanout_max > all->sum.fanout_max)
        all->sum.fanout_max = stats.fanout_max;
}

/* True: the worker has no more. */
static bool add_some_subs(Subsz *all, Bus *bus) {
    size_t parts = 0;
    all->looks = 0;
    while (all->account_at < bus_account_count(bus)) {
        Account *account = bus_account(bus, all->account_at);
        if (all->account.len && !slice_equal(account_name(account), buf_slice(&all->account))) {
            all->account_at++;
            continue;
        }
        if (parts == PARTS_PER_STEP || all->looks >= SUBS_PER_STEP)
            return false;
        if (all->sub_at == 0)
            all->account_name = arena_copy(all->arena, account_name(account));
        if (account_each_sub_part(account, &all->sub_at, add_sub, all))
            all->account_at++;
        else
            parts++;
    }
    all->account_at = 0;
    return true;
}

static void visit(Gather *gather, Worker *here) {
    Subsz *all = CONTAINER_OF(gather, Subsz, gather);
    if ((all->is_listing || all->account.len) && !add_some_subs(all, here->bus))
        gather_visit_again(gather);
    else
        add_stats(all, here);
}

static void write_ratio(Buf *out, uint64_t part, uint64_t whole) {
    buf_printf(out, "%.16g", whole ? (double)part / (double)whole : 0.0);
}

/* Writes all that comes before the first item. */
static void begin_page(Subsz *all) {
    Buf *out = &all->page->body;
    const BusStats *sum = &all->sum;
    const uint64_t subscriptions = all->account.len ? all->walked : sum->subscriptions;
    const size_t total = all->total = all->items.len;
    all->from = (uint64_t)all->offset < total ? (size_t)all->offset : total;
    all->to = (uint64_t)all->limit < total - all->from ? all->from + (size_t)all->limit : total;
    all->at = all->from < total ? 0 : total; /* nothing is sorted for an empty page */

    buf_append_char(out, '{');
    monitor_write_head(out, all->facts);
    buf_printf(out,
               ",\"num_subscriptions\":%llu,\"num_cache\":%llu,\"num_inserts\":%llu,\"num_"
               "removes\":%llu,\"num_matches\":%llu",
               (unsigned long long)subscriptions, (unsigned long long)sum->cache_entries,
               (unsigned long long)sum->inserts, (unsigned long long)sum->removes,
               (unsigned long long)sum->matches);
    buf_append_lit(out, ",\"cache_hit_rate\":");
    write_ratio(out, sum->cache_hits, sum->matches);
    buf_printf(out, ",\"max_fanout\":%llu,\"avg_fanout\":", (unsigned long long)sum->fanout_max);
    write_ratio(out, sum->fanout_sum, sum->fanout_count);
    buf_printf(out, ",\"total\":%zu,\"offset\":%lld,\"limit\":%lld", total, (long long)all->offset,
               (long long)all->limit);
    if (total)
        buf_append_lit(out, ",\"subscriptions_list\":[");
}

static void finish(Gather *gather) {
    Subsz *all = CONTAINER_OF(gather, Subsz, gather);
    Buf *out = &all->page->body;

    if (all->to == 0)
        begin_page(all);
    for (unsigned i = 0; i < ITEMS_PER_STEP && all->at < all->to; i++, all->at++) {
        const Item *item = take_lowest(all);
        if (all->at > all->from)
            buf_append_char(out, ',');
        if (all->at >= all->from)
            write_item(out, item);
    }
    if (all->at < all->to) {
        gather_finish_again(gather);
        return;
    }
    if (all->total)
        buf_append_char(out, ']');
    buf_append_char(out, '}');
    arena_free(all->arena);
    vec_done(&all->items);
    buf_done(&all->test);
    buf_done(&all->account);
    page_finish(all->page);
    mem_free(all);
}

void subsz_page(Page *page, void *cookie) {
    bool is_listing = false;
    int64_t offset = 0, limit = 1024;
    Slice test = {0}, account = {0};
    if (!page_bool(page, LIT("subs"), &is_listing) || !page_int(page, LIT("offset"), &offset) ||
        !page_int(page, LIT("limit"), &limit))
        return;
    if (page_text(page, LIT("test"), &test) && test.len && !subject_is_literal(test)) {
        page_fail(page, 400, "invalid test subject, must be valid publish subject: %.*s",
                  SLICE_ARG(test));
        return;
    }
    (void)page_text(page, LIT("acc"), &account);
    Subsz *all = mem_zalloc(sizeof *all);
    all->gather.visit = visit;
    all->gather.finish = finish;
    all->page = page;
    all->arena = arena_new_small();
    all->facts = cookie;
    all->is_listing = is_listing;
    all->offset = offset < 0 ? 0 : offset;
    all->limit = limit <= 0 ? 1024 : limit;
    buf_append(&all->test, test);
    buf_append(&all->account, account);
    gather_start(&all->gather, page->home);
}
