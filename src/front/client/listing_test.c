/* /subsz and /connz list very many subscriptions in steps, whatever changes between the steps. The
 * tests count texts written and subjects compared, so the speed of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "front/client/connz.h"
#include "front/client/listener_rig.h"
#include "proto/json.h"
#include "proto/subject.h"
#include "rig/wrap.h"

enum { SUBS = 12000, MOST_PER_TURN = 3000, COMPARISONS_PER_TURN = 20000 };
enum { CONNZ_BYTES_PER_TURN = 300 * 1024 };

static uint64_t work, comparisons;

WRAP(int, slice_compare, Slice a, Slice b) {
    comparisons++;
    return __real_slice_compare(a, b);
}

WRAP(bool, subject_matches, Slice pattern, Slice literal) {
    work++;
    return __real_subject_matches(pattern, literal);
}

WRAP(void, json_write_string, Buf *out, Slice text) {
    work++;
    __real_json_write_string(out, text);
}

static ListenerRig rig;
static Peer *peer;
static Pages *pages;
static Page page;
static bool is_done;

/* Odd numbers subscribe to patterns. */
static void change_subs(bool adds, unsigned from, unsigned to) {
    Buf lines = {0};
    for (unsigned i = from; i < to; i++) {
        if (adds)
            buf_printf(&lines, "SUB s.%05u.%c %u\r\n", i, i % 2 ? '*' : 'x', i);
        else
            buf_printf(&lines, "UNSUB %u\r\n", i);
    }
    peer_send(peer, buf_text(&lines));
    peer_expect_before_pong(peer, "");
    buf_done(&lines);
}

static int set_up(void **state) {
    static const MonitorFacts facts = {.server_id = LIT("ID")};
    rig_prepare(&rig);
    rig_open(&rig);
    pages = pages_new();
    monitor_add_pages(pages, &facts);
    connz_add_page(pages, &facts);
    peer = peer_open(&rig, NULL);
    peer_send(peer, "CONNECT {\"verbose\":false}\r\n");
    change_subs(true, 0, SUBS);
    return 0;
}

static int tear_down(void **state) {
    peer_close(peer);
    rig_close(&rig);
    pages_free(pages);
    buf_done(&page.body);
    return 0;
}

static void on_done(Page *done) {
    is_done = true;
}

static void ask(const char *path, const char *query) {
    buf_done(&page.body);
    page = (Page){.home = rig.all[RIG_WORKERS], .query = slice_of_text(query), .done = on_done};
    is_done = false;
    assert_true(pages_serve(pages, slice_of_text(path), &page));
}

static const char *answer(void) {
    while (!is_done) {
        for (unsigned i = 0; i <= RIG_WORKERS; i++) {
            work = comparisons = 0;
            worker_turn(rig.all[i], false);
            assert_in_range(work, 0, MOST_PER_TURN);
            assert_in_range(comparisons, 0, COMPARISONS_PER_TURN);
        }
    }
    return buf_text(&page.body);
}

/* The subjects below that number are listed once, and no other is listed twice. */
static void expect_once_below(const char *text, unsigned number) {
    uint8_t seen[SUBS] = {0};
    for (; *text; text++) {
        unsigned long i = strncmp(text, "\"s.", 3) ? SUBS : strtoul(text + 3, NULL, 10);
        if (i < SUBS)
            assert_int_equal(seen[i]++, 0);
    }
    for (unsigned i = 0; i < number; i++)
        assert_int_equal(seen[i], 1);
}

static void subsz_goes_in_steps(void **state) {
    ask("/subsz", "subs=1&test=s.00007.x");
    assert_non_null(strstr(answer(), "\"total\":1,"));
    ask("/subsz", "subs=1&limit=100000");
    expect_once_below(answer(), SUBS);
}

static void expect_in_order(const char *text, unsigned from, unsigned to) {
    for (unsigned i = from; i < to; i++) {
        while (*text && strncmp(text, "\"s.", 3) != 0)
            text++;
        assert_true(*text);
        assert_int_equal(strtoul(text += 3, NULL, 10), i);
    }
    assert_null(strstr(text, "\"s."));
}

static void a_page_of_subsz_is_in_order(void **state) {
    ask("/subsz", "subs=1&offset=100&limit=50");
    expect_in_order(answer(), 100, 150);
    ask("/subsz", "subs=1&offset=11000&limit=5000");
    expect_in_order(answer(), 11000, SUBS);
    ask("/subsz", "subs=1&limit=100000");
    expect_in_order(answer(), 0, SUBS);
    ask("/subsz", "subs=1&offset=100000");
    assert_non_null(strstr(answer(), "\"subscriptions_list\":[]}"));
}

static void connz_goes_in_steps(void **state) {
    ask("/connz", "subs=1");
    expect_once_below(answer(), SUBS);
    ask("/connz", "filter_subject=s.00007.y");
    assert_non_null(strstr(answer(), "\"total\":1,"));
    ask("/connz", "filter_subject=s.00008.y");
    assert_non_null(strstr(answer(), "\"total\":0,"));
}

static void long_rows_of_connz_join_the_page_in_steps(void **state) {
    Peer *other = peer_open(&rig, NULL);
    peer_send(other, "CONNECT {\"verbose\":false}\r\nSUB last 1\r\n");
    peer_expect_before_pong(other, "");
    ask("/connz", "subs=detail");
    for (size_t before = 0; !is_done; before = page.body.len) {
        rig_step(&rig);
        assert_in_range(page.body.len - before, 0, CONNZ_BYTES_PER_TURN);
    }
    assert_true(page.body.len > (size_t)2 * CONNZ_BYTES_PER_TURN);
    assert_int_equal(json_check(buf_slice(&page.body), &(size_t){0}, false, NULL), OK);
    expect_once_below(buf_text(&page.body), SUBS);
    assert_non_null(strstr(buf_text(&page.body), "\"last\""));
    peer_close(other);
}

enum { CLOSED = 400, SUBS_OF_CLOSED = 10 };

static void close_clients(void) {
    Buf lines = {0};
    for (unsigned k = 0; k < CLOSED; k++) {
        Peer *other = peer_open(&rig, NULL);
        buf_clear(&lines);
        buf_append_lit(&lines, "CONNECT {\"verbose\":false}\r\n");
        for (unsigned i = k * SUBS_OF_CLOSED; i < (k + 1) * SUBS_OF_CLOSED; i++)
            buf_printf(&lines, "SUB s.%05u %u\r\n", i, i);
        peer_send(other, buf_text(&lines));
        peer_expect_before_pong(other, "");
        peer_close(other);
    }
    RIG_UNTIL(&rig, rig_stats(&rig).open == 1);
    rig_step(&rig);
    buf_done(&lines);
}

static void closed_clients_are_listed_in_steps(void **state) {
    close_clients();
    ask("/connz", "state=closed&subs=1");
    expect_once_below(answer(), CLOSED * SUBS_OF_CLOSED);
}

/* The test keeps the listing's mail for a while, so that much can change between two steps. */
static Mail *held;
static Worker *held_for;
static bool holds;

WRAP(void, worker_post, Worker *from, Worker *to, Mail *mail) {
    if (holds && from == to) {
        holds = false;
        held = mail;
        held_for = to;
    } else {
        __real_worker_post(from, to, mail);
    }
}

static void hold_after_first_step(void) {
    holds = true;
    RIG_UNTIL(&rig, !holds);
}

static void tables_may_grow_and_shrink_between_steps(void **state) {
    enum { STAYING = 300 };
    for (unsigned way = 0; way < 4; way++) {
        bool grows = way >= 2;
        ask(way % 2 ? "/connz" : "/subsz", "subs=1&limit=100000");
        hold_after_first_step();
        change_subs(grows, grows ? SUBS : STAYING, grows ? SUBS * 5 / 2 : SUBS);
        worker_post_now(held_for, held);
        RIG_UNTIL(&rig, is_done);
        expect_once_below(answer(), grows ? SUBS : STAYING);
        change_subs(!grows, grows ? SUBS : STAYING, grows ? SUBS * 5 / 2 : SUBS);
    }
}

static void a_client_may_go_between_steps(void **state) {
    ask("/connz", "subs=detail");
    hold_after_first_step();
    peer_close(peer);
    RIG_UNTIL(&rig, rig_stats(&rig).open == 0);
    worker_post_now(held_for, held);
    assert_non_null(strstr(answer(), "\"connections\":[]}"));
    peer = peer_open(&rig, NULL);
}

static size_t accounts_compared;

WRAP(size_t, account_index, const Account *account) {
    accounts_compared++;
    return __real_account_index(account);
}

static void the_stats_of_an_account_cost_nothing_for_clients_of_others(void **state) {
    ClientsStats stats;
    accounts_compared = 0;
    for (size_t account = 1; account < RIG_ACCOUNTS; account++)
        clients_account_stats(rig.all[0]->clients, account, &stats);
    assert_int_equal(accounts_compared, 0);
    clients_account_stats(rig.all[0]->clients, 0, &stats);
    assert_int_equal(stats.subscriptions, SUBS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(subsz_goes_in_steps),
        TEST(a_page_of_subsz_is_in_order),
        TEST(connz_goes_in_steps),
        TEST(long_rows_of_connz_join_the_page_in_steps),
        TEST(closed_clients_are_listed_in_steps),
        TEST(tables_may_grow_and_shrink_between_steps),
        TEST(a_client_may_go_between_steps),
        TEST(the_stats_of_an_account_cost_nothing_for_clients_of_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
