#include "command/init/backup_login.h"

#include "command/init/conf_text.h"
#include "command/init/templates.h"
#include "proto/conf_clean.h"

static Slice quote(Slice value, Arena *arena) {
    Buf text = {0};
    template_write_quoted(&text, value);
    const Slice kept = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return kept;
}

BackupLogin init_backup_login_quote(Slice access_key, Slice secret_key, Arena *arena) {
    return (BackupLogin){quote(access_key, arena), quote(secret_key, arena)};
}

/* The login points into *out_clean. */
static BackupLogin locate(Slice config, Arena *arena, Slice *out_clean) {
    BackupLogin login = {0};
    Buf ignored = {0};
    Conf *conf = NULL;

    if (conf_clean(arena, config, out_clean, &ignored) == OK &&
        init_conf_parse("", *out_clean, &ignored, &conf) == OK) {
        const ConfValue *block = init_conf_find(conf_root(conf), "backup");
        const ConfValue *id = init_conf_find(block, "access_key");
        const ConfValue *secret = init_conf_find(block, "secret_key");
        if (id != NULL && secret != NULL)
            login = (BackupLogin){init_conf_locate(*out_clean, id).value,
                                  init_conf_locate(*out_clean, secret).value};
    }
    conf_free(conf);
    buf_done(&ignored);
    return login.access_key.len && login.secret_key.len ? login : (BackupLogin){0};
}

BackupLogin init_backup_login_find(Slice config, Arena *arena) {
    Slice clean;
    return locate(config, arena, &clean);
}

Slice init_backup_login_set(Slice config, BackupLogin login, Arena *arena) {
    Slice clean;
    const BackupLogin old = locate(config, arena, &clean);

    if (old.access_key.len == 0)
        return config;
    const bool is_id_first = old.access_key.ptr < old.secret_key.ptr;
    const Slice first = is_id_first ? old.access_key : old.secret_key;
    const Slice second = is_id_first ? old.secret_key : old.access_key;
    const size_t first_at = (size_t)(first.ptr - clean.ptr);
    const size_t second_at = (size_t)(second.ptr - clean.ptr);
    const Slice between = slice_from_at(slice_first(clean, second_at), first_at + first.len);

    return init_text(arena, "%.*s%.*s%.*s%.*s%.*s", SLICE_ARG(slice_first(clean, first_at)),
                     SLICE_ARG(is_id_first ? login.access_key : login.secret_key),
                     SLICE_ARG(between),
                     SLICE_ARG(is_id_first ? login.secret_key : login.access_key),
                     SLICE_ARG(slice_from_at(clean, second_at + second.len)));
}

bool init_backup_login_equal(BackupLogin a, BackupLogin b) {
    return slice_equal(a.access_key, b.access_key) && slice_equal(a.secret_key, b.secret_key);
}
