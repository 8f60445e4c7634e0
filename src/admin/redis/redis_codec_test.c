/* Keys, patterns, URLs, values and slots of Redis. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "admin/redis/redis_slots.h"
#include "admin/redis/redis_url.h"
#include "proto/redis/collection_json.h"
#include "proto/redis/redis_key.h"

static void keys_are_encoded_as_documented(void **state) {
    static const char *const cases[][2] = {
        {"user:1", "user.1"}, {"a.b", "a=2Eb"}, {":1:k", "=.1.k"}, {"=2E", "=3D2E"},
        {"YQ==", "YQ=="},     {"=41", "=41"},   {"", "="},         {"=", "=="},
        {"a:", "a.="},        {"=3A", "=3A"},   {"=3D", "=3D"},    {"=3D2E", "=3D3D2E"},
        {"=.", "==2E"},       {"*>", "=2A=3E"}, {"=2e", "=2e"},    {"\xc3\xa9 ", "=C3=A9=20"},
    };
    Buf out = {0};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        buf_clear(&out);
        redis_key_encode(&out, slice_of_text(cases[i][0]));
        assert_string_equal(buf_text(&out), cases[i][1]);
    }
    buf_done(&out);
}

/* The test tries all texts of up to six of the characters that matter. */
static void each_key_has_one_kv_key_and_the_reverse(void **state) {
    static const char letters[] = "=3D2E:.";
    enum { LETTERS = sizeof letters - 1, TEXTS = 137257 };
    Buf text = {0}, there = {0}, back = {0};

    for (unsigned number = 0; number < TEXTS; number++) {
        buf_clear(&text);
        for (unsigned n = number; n > 0; n = (n - 1) / LETTERS)
            buf_append_char(&text, letters[(n - 1) % LETTERS]);
        buf_clear(&there);
        buf_clear(&back);
        redis_key_encode(&there, buf_slice(&text));
        assert_true(redis_key_decode(&back, buf_slice(&there)));
        assert_string_equal(buf_text(&back), buf_text(&text));
        buf_clear(&there);
        buf_clear(&back);
        if (!redis_key_decode(&there, buf_slice(&text)))
            continue;
        redis_key_encode(&back, buf_slice(&there));
        assert_string_equal(buf_text(&back), buf_text(&text));
    }
    buf_done(&text);
    buf_done(&there);
    buf_done(&back);
}

static void patterns_match_as_in_redis(void **state) {
    static const struct {
        const char *pattern, *key;
        bool matches;
    } cases[] = {
        {"*", "", true},          {"a*b*c", "a/b:bxc", true}, {"a*b", "abc", false},
        {"h?llo", "hello", true}, {"h?llo", "hllo", false},   {"h[ae]llo", "hallo", true},
        {"h[^e]y", "hey", false}, {"[a-c]", "b", true},       {"[c-a]", "b", true},
        {"a\\*", "a*", true},     {"a\\*", "ab", false},      {"[\\]]", "]", true},
        {"[ab", "a", true},       {"[!a]", "!", true},        {"a\\", "a\\", true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (redis_key_matches(slice_of_text(cases[i].pattern), slice_of_text(cases[i].key)) !=
            cases[i].matches)
            fail_msg("%s and %s", cases[i].pattern, cases[i].key);
    assert_true(slice_equal(redis_pattern_prefix(LIT("user:[0-9]*")), LIT("user:")));
}

static void urls_are_read_or_refused(void **state) {
    static const char *const wrong[] = {"nats://h",    "redis://",     "redis://h:0",
                                        "redis://h/x", "redis://[::1", "redis://h?db=1",
                                        "redis://a b"};
    Arena *arena = arena_new();
    RedisUrl url;

    assert_null(redis_url_parse(LIT("REDISS://ada:p%25@/:x@[::1]:7000/3\r\n"), arena, &url));
    assert_true(url.is_tls && url.port == 7000 && url.database == 3);
    assert_true(slice_equal(url.user, LIT("ada")) && slice_equal(url.password, LIT("p%@/:x")));
    assert_string_equal(url.host.ptr, "::1");
    assert_null(redis_url_parse(LIT("secret@old/"), arena, &url));
    assert_true(!url.is_tls && url.port == 6379 && url.database == 0 && url.user.len == 0);
    assert_true(slice_equal(url.password, LIT("secret")));
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_non_null(redis_url_parse(slice_of_text(wrong[i]), arena, &url));
    arena_free(arena);
}

static void collections_keep_their_bytes(void **state) {
    const Element hash[] = {{LIT("a"), LIT("\"\0")}, {LIT("b"), LIT("\xff")}};
    const Element binary[] = {{LIT("a"), LIT("2")}, {LIT("\xff"), LIT("1")}};
    const Element scores[] = {{LIT("a"), LIT("0.10000000000000001")}};
    Buf out = {0};

    collection_json_write(&out, COLLECTION_HASH, hash, 2, (EntryId){0});
    collection_json_write(&out, COLLECTION_HASH, binary, 2, (EntryId){0});
    collection_json_write_pairs(&out, scores, 1);
    assert_string_equal(buf_text(&out), "{\"a\":\"\\\"\\u0000\",\"b\":{\"base64\":\"/w==\"}}"
                                        "[[\"a\",\"2\"],[{\"base64\":\"/w==\"},\"1\"]]"
                                        "[[\"a\",\"0.10000000000000001\"]]");
    buf_done(&out);
}

static void nodes_are_sorted_by_slot(void **state) {
    const Slice text = LIT("r :3@13 myself,slave b 0 0 2 connected\n"
                           "b ::1:2@12,,shard-id=x master - 0 0 2 connected 6 8-16383\n"
                           "a 127.0.0.1:1@11,a.example master,fail? - 0 0 1 connected 0-5 7\n");
    Buf why = {0};
    SlotMap *map = slot_map_parse(text, &(RedisUrl){.host = LIT("asked"), .is_tls = true}, &why);

    assert_int_equal(map->primaries, 2);
    assert_int_equal(map->owners[6], 1);
    assert_int_equal(map->owners[7], 0);
    assert_string_equal(map->nodes.at[0].address.host, "a.example");
    assert_string_equal(map->nodes.at[1].address.host, "::1");
    assert_string_equal(map->nodes.at[2].address.host, "asked");
    slot_map_free(map);
}

static void a_map_needs_one_working_primary_for_each_slot(void **state) {
    static const char *const cases[][2] = {
        {"a h:1@2 master - 0 0 1 connected 0-16382", "slot 16383 has no primary"},
        {"a :0@0 master,noaddr - 0 0 1 connected 0-16383", "the answer"},
        {"a h:1@2 master,fail - 0 0 1 connected 0-16383", "the primary of slot 0 has failed: h:1"},
        {"a h:1@2 master - 0 0 1 connected 0-16383 [9-<-b]", "slot 9 is migrating"},
        {"a h:1@2 master - 0 0 1 connected 0-16384", "the answer"},
        {"a h:1@2 master - 0 0 1 connected 0-16383 5", "the answer"},
        {"a h master - 0 0 1 connected 0-16383", "the answer"},
        {"a h:1@2 master", "the answer"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf why = {0};
        assert_null(slot_map_parse(slice_of_text(cases[i][0]), &(RedisUrl){0}, &why));
        assert_true(slice_starts_with(buf_slice(&why), slice_of_text(cases[i][1])));
        buf_done(&why);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_encoded_as_documented),
        cmocka_unit_test(each_key_has_one_kv_key_and_the_reverse),
        cmocka_unit_test(patterns_match_as_in_redis),
        cmocka_unit_test(urls_are_read_or_refused),
        cmocka_unit_test(collections_keep_their_bytes),
        cmocka_unit_test(nodes_are_sorted_by_slot),
        cmocka_unit_test(a_map_needs_one_working_primary_for_each_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
