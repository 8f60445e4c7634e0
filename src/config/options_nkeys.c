/* Options that hold nkeys (proto/nkey.h). A seed that stands in the place of a public key is
 * refused without being shown. */
#include <string.h>

#include "config/directive.h"
#include "proto/nkey.h"

bool reader_public_key(OptionsReader *reader, const ConfValue *value, NkeyKind kind,
                       const char *whose, Slice *out_key) {
    Slice text;
    if (reader_is_left_empty(reader, value) || !reader_want(reader, value, CONF_STRING))
        return false;
    text = slice_trim(value->text);
    if (text.len == 0)
        return false;
    if (nkey_is_public(text, kind)) {
        *out_key = text;
        return true;
    }
    const char *hint = nkey_looks_secret(text)
                           ? ": it is a seed, which is to stay secret; its public key belongs here"
                           : "";
    reader_fail(reader, value, "Not a valid public nkey for %s%s", whose, hint);
    return false;
}

void read_user_key(OptionsReader *reader, const ConfValue *value, void *target) {
    UserOptions *user = (void *)((char *)target - offsetof(UserOptions, name));
    user->has_key = reader_public_key(reader, value, NKEY_USER, "a user", &user->name);
}

void read_leaf_key(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)reader_public_key(reader, value, NKEY_USER, "leafnode authorization", target);
}

void read_account_key(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice key;
    (void)target;
    (void)reader_public_key(reader, value, NKEY_ACCOUNT, "an account", &key);
}

void read_remote_seed(OptionsReader *reader, const ConfValue *value, void *target) {
    uint8_t seed[NKEY_BYTES];
    Slice text;
    if (reader_is_left_empty(reader, value) || !reader_want(reader, value, CONF_STRING))
        return;
    text = slice_trim(value->text);
    if (nkey_parse_seed(text, NKEY_USER, seed) == OK)
        *(Slice *)target = text;
    else
        reader_fail(reader, value, "Remote leafnode nkey is not a valid seed");
    explicit_bzero(seed, sizeof seed);
}

bool reader_check_key_user(OptionsReader *reader, const ConfValue *map) {
    static const char *const others[] = {"user", "username", "pass", "password"};
    for (const ConfValue *one = map->list.first; one != NULL; one = one->next)
        for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
            if (key_is(one, others[i])) {
                reader_fail(reader, map, "Nkey users do not take usernames or passwords");
                return false;
            }
    return true;
}
