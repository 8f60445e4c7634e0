#include "backup/aws_settings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "io/disk.h"
#include "store/format/path.h"

static void assert_text(Slice text, const char *want) {
    assert_true(slice_equal(text, slice_of_text(want)));
}

/* Without an endpoint a request would go to AWS, so only the settings are looked at. */
static void a_backup_block_takes_nothing_from_the_operators_shell(void **state) {
    char dir[] = "/tmp/aws_settings_XXXXXX";
    assert_non_null(mkdtemp(dir));
    CLEANUP(path_free) char *config = path_join(dir, "aws-config");
    CLEANUP(path_free) char *ca = path_join(dir, "ca.pem");
    CLEANUP(path_free) char *keys = path_join(dir, "keys");
    assert_int_equal(
        disk_write_file(config,
                        LIT("[profile hw]\nendpoint_url = https://127.0.0.1:1\nca_bundle = x\n"
                            "aws_access_key_id = app\naws_secret_access_key = x\n"),
                        0600),
        OK);
    assert_int_equal(
        disk_write_file(keys,
                        LIT("\xef\xbb\xbf[admin]\naws_access_key_id = admin\n"
                            "[default]\naws_access_key_id: own\naws_secret_access_key: a=b\n"),
                        0600),
        OK);
    assert_int_equal(clearenv() | setenv("HOME", dir, 1) |
                         setenv("HOLDWATER_OPERATOR_DIR", dir, 1) |
                         setenv("AWS_CONFIG_FILE", config, 1) | setenv("AWS_CA_BUNDLE", ca, 1) |
                         setenv("AWS_PROFILE", "hw", 1),
                     0);
    const TargetSettings block = {.credentials_file = slice_of_text(keys), .is_of_block = true};
    Arena *arena = arena_new_small();
    AwsSettings found;

    assert_int_equal(aws_settings_find(&block, arena, NULL, &found), OK);
    assert_text(found.endpoint, "");
    assert_text(found.ca_file, "");
    assert_text(found.access_key, "own");
    assert_text(found.secret_key, "a=b");

    assert_int_equal(aws_settings_find(&(TargetSettings){0}, arena, NULL, &found), OK);
    assert_text(found.endpoint, "https://127.0.0.1:1");
    assert_text(found.ca_file, ca);

    assert_int_equal(setenv("AWS_CA_BUNDLE", "/provider.pem", 1), 0);
    assert_int_equal(aws_settings_find(&block, arena, NULL, &found), OK);
    assert_text(found.ca_file, "/provider.pem");
    arena_free(arena);
    assert_true(disk_remove(config) == OK && disk_remove(keys) == OK && disk_remove(dir) == OK);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_block_takes_nothing_from_the_operators_shell)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
