#include "auth/template.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static Slice user_tags[] = {LIT("region:eu"), LIT("Region:us"), LIT("plain"),
                            LIT("bad:a b"),   LIT("wide:>"),    LIT("wide:a.*")};
static Slice account_tags[] = {LIT("tier:gold")};
static const UserClaims user = {.jwt = {.name = LIT("ann"), .subject = LIT("UANN")},
                                .tags = {user_tags, 6}};
static const AccountClaims account = {.jwt = {.name = LIT("shop"), .subject = LIT("ASHOP")},
                                      .tags = {account_tags, 1}};

static void functions_stand_for_what_is_known(void **state) {
    static const struct {
        Slice template;
        const char *want; /* separated by commas */
    } cases[] = {
        {LIT("a.b"), "a.b"},
        {LIT("{{name()}}.>"), "ann.>"},
        {LIT("x.{{subject()}}"), "x.UANN"},
        {LIT("{{account-name()}}.{{account-subject()}}"), "shop.ASHOP"},
        {LIT("{{account-tag(tier)}}.x q"), "gold.x q"},
        {LIT("{{tag(region)}}.a"), "eu.a,us.a"},
        {LIT("{{tag(region)}}.{{tag(region)}}"), "eu.eu,us.us"},
        {LIT("{{tag(region)}}.{{TAG(region)}}"), "eu.eu,eu.us,us.eu,us.us"},
        {LIT("KV_{{name()}}-{{ account-name() }}.> q_{{name()}}"), "KV_ann-shop.> q_ann"},
        {LIT("a.{{name()"), "a.{{name()"},
        {LIT("a_{{tag(wide)}}"), ""},
        {LIT("{{tag(none)}}.a"), ""},
        {LIT("{{tag(bad)}}.a"), ""},
        {LIT("{{tag(wide)}}.a"), ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Arena *arena = arena_new();
        PermissionsOptions filled;
        const PermissionsOptions scope = {
            .is_set = true,
            .publish = {.allow = &cases[i].template, .allow_count = 1, .has_allow = true}};
        Buf got = {0};
        assert_int_equal(template_fill(&scope, &user, &account, arena, NULL, &filled), OK);
        assert_true(filled.publish.has_allow);
        for (size_t k = 0; k < filled.publish.allow_count; k++)
            buf_printf(&got, "%s%.*s", k ? "," : "", SLICE_ARG(filled.publish.allow[k]));
        assert_string_equal(buf_text(&got), cases[i].want);
        buf_done(&got);
        arena_free(arena);
    }
}

static void what_cannot_be_denied_refuses(void **state) {
    static const Slice templates[] = {LIT("{{tag(none)}}.a"), LIT("{{tag(bad)}}"),
                                      LIT("{{nothing()}}"), LIT("a_{{tag(none)}}")};
    for (size_t i = 0; i < sizeof templates / sizeof templates[0]; i++) {
        Arena *arena = arena_new();
        PermissionsOptions filled;
        const PermissionsOptions scope = {.is_set = true,
                                          .subscribe = {.deny = &templates[i], .deny_count = 1}};
        Buf why = {0};
        assert_int_equal(template_fill(&scope, &user, &account, arena, &why, &filled), ERR_DENIED);
        assert_true(why.len > 0);
        buf_done(&why);
        arena_free(arena);
    }
}

static void tags_do_not_multiply_without_end(void **state) {
    enum { TAGS = 100 };
    Slice many[TAGS], template = LIT("{{tag(a)}}.{{Tag(a)}}.{{tAg(a)}}.{{taG(a)}}.{{TAG(a)}}");
    for (size_t i = 0; i < TAGS; i++)
        many[i] = LIT("a:b");
    const UserClaims rich = {.tags = {many, TAGS}};
    const PermissionsOptions scope = {
        .is_set = true, .publish = {.allow = &template, .allow_count = 1, .has_allow = true}};
    Arena *arena = arena_new();
    PermissionsOptions filled;
    assert_int_equal(template_fill(&scope, &rich, &account, arena, NULL, &filled), ERR_DENIED);
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(functions_stand_for_what_is_known),
        cmocka_unit_test(what_cannot_be_denied_refuses),
        cmocka_unit_test(tags_do_not_multiply_without_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
