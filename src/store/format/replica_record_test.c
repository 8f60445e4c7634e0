#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "store/format/replica_record.h"

static Record note_of(ReplicaNoteKind kind, Slice payload) {
    return (Record){.type = RECORD_REPLICA, .flags = (uint8_t)kind, .group = 7, .payload = payload};
}

static void notes_are_read_as_written(void **state) {
    (void)state;
    Buf out = {0};
    ReplicaNote read, note = {.kind = REPLICA_NOTE_STATE,
                              .replica = 3,
                              .term = 8,
                              .vote = 2,
                              .commit = 100,
                              .index = 90,
                              .index_term = 7};
    replica_note_write(&note, &out);
    replica_note_add_member(&out, 2, false);
    replica_note_add_member(&out, 3, true);
    Record record = note_of(REPLICA_NOTE_STATE, buf_slice(&out));
    bool is_learner;
    assert_true(replica_note_read(&record, &read));
    assert_true(read.replica == 3 && read.term == 8 && read.vote == 2 && read.commit == 100);
    assert_true(read.index == 90 && read.index_term == 7 && read.member_count == 2);
    assert_int_equal(replica_note_member(&read, 0, &is_learner), 2);
    assert_false(is_learner);
    assert_int_equal(replica_note_member(&read, 1, &is_learner), 3);
    assert_true(is_learner);

    buf_clear(&out);
    note.kind = REPLICA_NOTE_VOTE;
    replica_note_write(&note, &out);
    record = note_of(REPLICA_NOTE_VOTE, buf_slice(&out));
    assert_true(replica_note_read(&record, &read));
    assert_true(read.term == 8 && read.vote == 2 && read.commit == 100);

    buf_clear(&out);
    note.kind = REPLICA_NOTE_VOID;
    replica_note_write(&note, &out);
    record = note_of(REPLICA_NOTE_VOID, buf_slice(&out));
    assert_true(replica_note_read(&record, &read));
    assert_int_equal(read.index, 90);
    buf_done(&out);
}

static void what_another_version_may_mean_is_not_understood(void **state) {
    (void)state;
    static const char zeros[64], ones[64] = {[0] = 1};
    const struct {
        const char *what;
        Record record;
    } cases[] = {
        {"unknown kind", note_of(9, slice_from(ones, 8))},
        {"too short a state", note_of(REPLICA_NOTE_STATE, slice_from(ones, 40))},
        {"half a member", note_of(REPLICA_NOTE_STATE, slice_from(ones, 56))},
        {"no replica", note_of(REPLICA_NOTE_STATE, slice_from(zeros, 48))},
        {"a member without id", note_of(REPLICA_NOTE_STATE, slice_from(ones, 64))},
        {"too long a vote", note_of(REPLICA_NOTE_VOTE, slice_from(ones, 32))},
        {"void from nowhere", note_of(REPLICA_NOTE_VOID, slice_from(zeros, 8))},
        {"a first entry without term", {.type = RECORD_FIRST, .index = 6}},
        {"a first entry that says something",
         {.type = RECORD_FIRST, .term = 5, .payload = slice_from(ones, 8)}},
        {"an unknown change",
         {.type = RECORD_MEMBERS, .flags = 5, .term = 5, .payload = slice_from(ones, 8)}},
        {"a change of nobody",
         {.type = RECORD_MEMBERS, .flags = 2, .term = 5, .payload = slice_from(zeros, 8)}},
        {"an empty fill", {.type = RECORD_SNAPSHOT}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (replica_record_is_good(&cases[i].record))
            fail_msg("taken for good: %s", cases[i].what);
    assert_true(replica_record_is_good(&(Record){.type = RECORD_FIRST, .term = 5, .index = 6}));
    assert_true(replica_record_is_good(&(Record){.type = RECORD_PUBLISH, .index = 6}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(notes_are_read_as_written),
        cmocka_unit_test(what_another_version_may_mean_is_not_understood),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
