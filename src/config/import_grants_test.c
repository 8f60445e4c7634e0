/* What thousands of imports cost, counted in comparisons of subjects. */
#include "config/import_grants.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "proto/subject.h"
#include "rig/wrap.h"

enum { LISTED = 300, COMPARISONS_PER_IMPORT = 10 };

static uint64_t comparisons;

WRAP(bool, subject_is_subset, Slice inner, Slice outer) {
    comparisons++;
    return __real_subject_is_subset(inner, outer);
}

WRAP(bool, subject_overlaps, Slice a, Slice b) {
    comparisons++;
    return __real_subject_overlaps(a, b);
}

static const char *no_variable(void *cookie, const char *name) {
    return NULL;
}

/* The accounts A and B import services and streams from each other. more: further imports of B. */
static Status load(const char *more, Buf *errors, Options **out) {
    static const ConfSource source = {NULL, NULL, no_variable};
    Buf text = {0}, warnings = {0};
    buf_printf(&text, "accounts {\n");
    for (unsigned k = 0; k < 2; k++) {
        const char own = "AB"[k], other = "BA"[k];
        buf_printf(&text, "%c { exports: [\n{ service: \"x.>\" }\n", own);
        for (unsigned i = 0; i < LISTED; i++)
            buf_printf(&text,
                       "{ service: \"%c.*.%u\", latency: \"seen.%u\" }, { stream: \"%c.%u.>\" }\n",
                       own, i, i, own, i);
        buf_printf(&text, "], imports: [\n%s\n",
                   k ? more : "{ service: { account: B, subject: x.y } }");
        for (unsigned i = 0; i < LISTED; i++)
            buf_printf(&text,
                       "{ service: { account: %c, subject: \"%c.*.%u\" } }\n"
                       "{ stream: { account: %c, subject: \"%c.%u.*\" } }\n",
                       other, other, i, other, other, i);
        buf_printf(&text, "] }\n");
    }
    buf_printf(&text, "}\n");
    Status status =
        options_parse(NULL, NULL, LIT("f.conf"), buf_slice(&text), &source, errors, &warnings, out);
    buf_done(&text);
    buf_done(&warnings);
    return status;
}

static void imports_cost_by_their_number(void **state) {
    Buf errors = {0};
    Options *options = NULL;
    comparisons = 0;
    if (load("", &errors, &options) != OK)
        fail_msg("%s", buf_text(&errors));
    assert_int_equal(options->accounts.at[options->accounts.len - 1].grants.len, 2 * LISTED);
    assert_in_range(comparisons, 0, 4 * LISTED * COMPARISONS_PER_IMPORT);
    options_free(options);
    buf_done(&errors);
}

static void one_bad_import_is_found_among_many(void **state) {
    static const char *const cases[][2] = {
        {"{ service: { account: A, subject: x.y } }", "import forms a cycle"},
        {"{ service: { account: A, subject: \"A.*.*\" } }", "service import not authorized"},
        {"{ stream: { account: A, subject: \"A.7.*\" } }", "stream import already exists"},
        {"{ service: { account: A, subject: \"A.*.8\" }, to: \"A.*.7\" }",
         "previously used in import for account \"A\", subject \"A.*.8\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0};
        Options *options = NULL;
        assert_int_not_equal(load(cases[i][0], &errors, &options), OK);
        if (!strstr(buf_text(&errors), cases[i][1]))
            fail_msg("%s", buf_text(&errors));
        buf_done(&errors);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(imports_cost_by_their_number),
        cmocka_unit_test(one_bad_import_is_found_among_many),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
