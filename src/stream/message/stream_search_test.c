/* A search finds what a look at each message finds, wherever the subjects lie. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/rand.h"
#include "proto/subject.h"
#include "rig/world.h"
#include "stream/message/messages_private.h"

enum { MESSAGES = 24000, STEPS = 60 };

static const Slice wide[] = {LIT("s.*.*.x")}, rare[] = {LIT("s.*.rare.x")},
                   none[] = {LIT("s.*.no.x")}, busy[] = {LIT("s.1.busy.x")},
                   crossing[] = {LIT("s.*.busy.x"), LIT("s.1.*.x")},
                   many[] = {LIT("s.0.busy.x"), LIT("s.*.rare.x"), LIT("s.1.*.x"),
                             LIT("s.2.busy.x"), LIT("s.1.busy.*"), LIT("s.5.own.x"),
                             LIT("s.6.own.x"),  LIT("s.7.own.x"),  LIT("s.8.own.x"),
                             LIT("s.*.rare.x")};
static const Filters all_filters[] = {{wide, 1},     {rare, 1},  {none, 1}, {busy, 1},
                                      {crossing, 2}, {many, 10}, {NULL, 0}};

static void publish(Rand *rand, unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        char subject[32];
        unsigned kind = (unsigned)rand_below(rand, 10000);
        unsigned id = (unsigned)rand_below(rand, kind < 2000 ? 3 : 4 * MESSAGES);
        (void)snprintf(subject, sizeof subject, "s.%u.%s.x", id,
                       kind < 2      ? "rare"
                       : kind < 2000 ? "busy"
                                     : "own");
        world_tell(subject, "", "x");
    }
    world_tell("s.other", "", "x");
    world_step(STEPS);
}

static void fill(Rand *rand) {
    rand_init(rand, 3);
    assert_null(
        strstr(world_ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s.>\"]}"),
               "\"error\""));
    publish(rand, MESSAGES);
}

typedef struct Truth {
    uint64_t first, count, last;
} Truth;

static Truth look_at_each(Stream *stream, const Filters *filters, uint64_t from) {
    Truth truth = {0};
    Slice subject;
    for (uint64_t seq = 1; seq <= stream->state.last_seq; seq++) {
        if (stream_subject_of(stream, seq, &subject) != OK || !filters_match(filters, subject))
            continue;
        truth.last = seq;
        if (seq >= from && truth.count++ == 0)
            truth.first = seq;
    }
    return truth;
}

static unsigned long_searches;

static Search *search(const SearchWanted *wanted) {
    Search *made = search_begin(world_find_stream("S"), wanted, NULL, NULL);
    long_searches += !search_is_done(made);
    for (unsigned i = 0; !search_is_done(made); i++) {
        assert_in_range(i, 0, STEPS);
        world_step(1);
    }
    if (made)
        assert_non_null(search_found(world_find_stream("S"), wanted));
    return made;
}

static void expect_lasts(Stream *stream, const Filters *filters, uint64_t upto) {
    uint64_t *plain, *searched;
    size_t count = stream_last_per_subject(stream, filters, upto, &plain);
    for (size_t i = 1; i < count; i++)
        assert_true(plain[i - 1] < plain[i]);
    Search *made = search(&(SearchWanted){SEARCH_LASTS, *filters, .upto = upto});
    assert_int_equal(stream_last_per_subject(stream, filters, upto, &searched), count);
    if (count)
        assert_memory_equal(searched, plain, count * sizeof *plain);
    search_free(made);
    for (unsigned has_search = 0; upto == 0 && has_search < 2; has_search++) {
        made = has_search ? search(&(SearchWanted){SEARCH_FIRST_OF_LASTS, *filters}) : NULL;
        assert_int_equal(stream_first_of_lasts(stream, filters), count ? plain[0] : 0);
        search_free(made);
    }
    mem_free(plain);
    mem_free(searched);
}

static void expect_truth(const Filters *filters, uint64_t from) {
    Stream *stream = world_find_stream("S");
    const Truth truth = look_at_each(stream, filters, from);
    Filters indexed = {filters->patterns, filters->count,
                       filter_lookup_new(filters->patterns, filters->count)};
    assert_int_equal(stream_next(stream, &indexed, from), truth.first);
    assert_int_equal(stream_count(stream, &indexed, from), truth.count);
    filter_lookup_free(indexed.lookup);
    for (SearchFor what = SEARCH_NEXT; what <= SEARCH_LAST; what++) {
        Search *made = search(&(SearchWanted){what, *filters, from});
        assert_int_equal(stream_next(stream, filters, from), truth.first);
        assert_int_equal(stream_count(stream, filters, from), truth.count);
        assert_int_equal(stream_last(stream, filters, 0), truth.last);
        assert_int_equal(stream_count(stream, filters, truth.last), truth.last != 0);
        search_free(made);
    }
    expect_lasts(stream, filters, from);
}

/* On the heap, in an index file, and in both. */
static void a_search_finds_what_a_look_at_each_message_finds(void **state) {
    Rand rand;
    fill(&rand);
    for (unsigned way = 0; way < 3; way++) {
        for (size_t i = 0; i < sizeof all_filters / sizeof all_filters[0]; i++)
            for (uint64_t from = 0; from < MESSAGES; from += MESSAGES / 3 + 1)
                expect_truth(&all_filters[i], from);
        if (way == 0)
            (void)journal_want_checkpoint(world.all[0]->journal);
        else
            publish(&rand, MESSAGES / 10);
        world_tell("$JS.API.STREAM.PURGE.S", "", "{\"filter\":\"s.2.busy.x\",\"keep\":9}");
        world_step(STEPS);
    }
    assert_true(long_searches > 20);
}

static void note_done(void *count) {
    ++*(unsigned *)count;
}

static void entries_wait_for_one_search_and_go_before_the_next(void **state) {
    const SearchWanted wanted = {SEARCH_LASTS, all_filters[0]};
    unsigned done = 0;
    Search *searches[3];
    Rand rand;
    fill(&rand);
    Stream *stream = world_find_stream("S");
    for (unsigned i = 0; i < 3; i++)
        searches[i] = search_begin(stream, &wanted, note_done, &done);
    world_step(1);
    assert_true(stream->is_searched);
    world_tell("s.new.own.x", "", "x");
    while (done == 0) {
        assert_int_equal(stream->state.last_seq, MESSAGES + 1);
        world_step(1);
    }
    search_free(searches[1]);
    while (done == 1)
        world_step(1);
    assert_int_equal(stream->state.last_seq, MESSAGES + 2);
    const Found *found = search_found(stream, &wanted);
    assert_int_equal(found->lasts[found->last_count - 1], MESSAGES + 2);
    search_free(searches[2]);
    assert_null(search_found(stream, &wanted)); /* the first is out of date */
    search_free(searches[0]);
    assert_false(stream->is_searched);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_search_finds_what_a_look_at_each_message_finds),
        TEST(entries_wait_for_one_search_and_go_before_the_next),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
