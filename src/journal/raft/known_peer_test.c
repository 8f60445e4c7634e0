#include "journal/raft/known_peer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "journal/raft/replica_private.h"

enum { FIRST_RUN = 10, SECOND_RUN = 20, OWN_RUN = 30, OLD = 40, NEW = 50, BLOCK = 100 };

static void the_fields_keep_their_places_on_the_wire(void **state) {
    const ConsensusMessage wire[] = {{.request = 1, .commit = 2, .index = 3, .asker = 4, .hint = 5},
                                     {.is_forced = true},
                                     {.term = 1},
                                     {.is_rejected = true},
                                     {.commit_term = 1},
                                     {.index_term = 1}};
    for (size_t i = 0; i < sizeof wire / sizeof *wire; i++) {
        const WitnessMessage read = witness_message_parse(&wire[i]);
        const ConsensusMessage again = witness_message_write(&read);
        assert_true(i || (read.run == 1 && read.start_block == 2 && read.last_block == 3 &&
                          read.known_run == 4 && read.known_block == 5));
        assert_true(read.has_recovered == (i == 1) && read.is_waiting == (i == 2) &&
                    read.is_unheard == (i == 3) && read.was_missed == (i == 4) &&
                    read.is_warned == (i == 5));
        assert_true(again.request == wire[i].request && again.commit == wire[i].commit &&
                    again.index == wire[i].index && again.asker == wire[i].asker &&
                    again.hint == wire[i].hint && again.is_forced == wire[i].is_forced &&
                    again.term == wire[i].term && again.is_rejected == wire[i].is_rejected &&
                    again.commit_term == wire[i].commit_term &&
                    again.index_term == wire[i].index_term);
    }
}

static void a_peer_is_a_blind_voter_if_it_has_lost_blocks_and_voted(void **state) {
    static const struct {
        WitnessMessage message;
        uint64_t run, block;
        bool is_blind_voter, has_recovered;
    } cases[] = {
        {{OLD, 0, BLOCK + 1}, OLD, BLOCK + 1},
        {{OLD, 0, BLOCK - 1}, OLD, BLOCK},
        {{NEW, BLOCK, BLOCK + 1}, NEW, BLOCK + 1},
        {{NEW, BLOCK, BLOCK + 1, .is_unheard = true}, OLD, BLOCK},
        {{NEW, BLOCK, BLOCK + 1, .was_missed = true}, NEW, BLOCK + 1},
        {{NEW, BLOCK - 1, BLOCK + 1}, OLD, NEVER_REACHED},
        {{NEW, BLOCK - 1, BLOCK + 1, .was_missed = true}, OLD, NEVER_REACHED, true},
        {{NEW, 0, 7, .has_recovered = true}, NEW, 7, false, true},
        {{NEW, 0, 7, .has_recovered = true, .was_missed = true}, NEW, 7, true, true},
        {{NEW, BLOCK, BLOCK, .is_warned = true}, NEW, BLOCK, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        KnownPeer peer = {.last = {.run = OLD, .block = BLOCK}};
        const PeerNews news = known_peer_hear(&peer, &cases[i].message, OWN_RUN, false);
        if (peer.last.run != cases[i].run || peer.last.block != cases[i].block ||
            news.is_blind_voter != cases[i].is_blind_voter ||
            news.has_recovered != cases[i].has_recovered || !news.is_first || !news.is_changed)
            fail_msg("case %zu", i);
        const PeerNews again = known_peer_hear(&peer, &cases[i].message, OWN_RUN, false);
        if (again.is_first || again.is_changed || again.is_blind_voter || peer.last.version != 1)
            fail_msg("case %zu counts twice", i);
    }
}

static void a_peer_is_warned_if_it_was_missed_and_the_store_has_a_loss(void **state) {
    static const struct {
        KnownPeer peer;
        uint64_t known_run;
        bool was_missed;
    } cases[] = {
        {{.last.heard_in = FIRST_RUN}, FIRST_RUN, false},
        {{.was_missed = true}, SECOND_RUN, true},
        {{.earlier_miss = SECOND_RUN | PEER_MISSED}, FIRST_RUN, true},
        {{.earlier_miss = SECOND_RUN | PEER_MISSED}, SECOND_RUN, false},
        {{.earlier_miss = SECOND_RUN | PEER_MISSED, .was_missed = true}, SECOND_RUN, true},
        {{.earlier_miss = PEER_MISSED}, FIRST_RUN, true}, /* in a run of an earlier release */
        {{.earlier_miss = PEER_MISSED}, 0, true},
    };
    for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
        const bool is_accused = i % 2, was_missed = cases[i / 2].was_missed;
        const WitnessMessage message = {.run = OLD, .known_run = cases[i / 2].known_run};
        KnownPeer peer = cases[i / 2].peer;
        const PeerNews news = known_peer_hear(&peer, &message, OWN_RUN + 1, is_accused);
        if (peer.was_missed != was_missed || news.needs_warning != (was_missed && is_accused) ||
            peer.last.heard_in != OWN_RUN)
            fail_msg("case %zu", i);
        assert_false(known_peer_hear(&peer, &message, OWN_RUN, true).needs_warning);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_fields_keep_their_places_on_the_wire),
        cmocka_unit_test(a_peer_is_a_blind_voter_if_it_has_lost_blocks_and_voted),
        cmocka_unit_test(a_peer_is_warned_if_it_was_missed_and_the_store_has_a_loss)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
