#include "server/resolver/account_folder.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "proto/jwt.h"

#define ENDING  LIT(".jwt")
#define DELETED ".deleted"

enum { FILE_MODE = 0600 };

Status account_folder_open(const char *dir) {
    return disk_make_dirs(dir);
}

/* False: no key of an account, which alone names files. */
static bool make_path(const char *dir, Slice key, Buf *out) {
    if (!nkey_is_public(key, NKEY_ACCOUNT))
        return false;
    buf_printf(out, "%s/%.*s.jwt", dir, SLICE_ARG(key));
    return true;
}

typedef VEC(char *) Names;

static void note(void *cookie, const char *name, bool is_dir) {
    Names *names = cookie;
    if (!is_dir && slice_ends_with(slice_of_text(name), ENDING))
        vec_push(names, slice_to_text(slice_of_text(name)));
}

Status account_folder_each(const char *dir, void (*each)(void *cookie, Slice key, Slice text),
                           void *cookie) {
    Names names = {0};
    Status status = disk_list(dir, note, &names);
    for (size_t i = 0; i < names.len; i++) {
        Slice name = slice_of_text(names.at[i]), key = slice_first(name, name.len - ENDING.len);
        Buf text = {0};
        if (account_folder_read(dir, key, &text) == OK)
            each(cookie, key, buf_slice(&text));
        else if (nkey_is_public(key, NKEY_ACCOUNT))
            LOG_WARNING("Account is left out:", "%.*s: its file in %s can not be read",
                        SLICE_ARG(key), dir);
        buf_done(&text);
        mem_free(names.at[i]);
    }
    vec_done(&names);
    return status;
}

Status account_folder_read(const char *dir, Slice key, Buf *out_text) {
    Buf path = {0};
    char *text = NULL;
    size_t len = 0;
    Status status = make_path(dir, key, &path)
                        ? disk_read_file(buf_text(&path), JWT_BYTES_MAX, &text, &len)
                        : ERR_DENIED;
    if (status == OK)
        buf_append_bytes(out_text, text, len);
    mem_free(text);
    buf_done(&path);
    return status == OK ? OK : ERR_NOT_FOUND;
}

int64_t account_folder_deleted_s(const char *dir, Slice key) {
    Arena *arena = arena_new_small();
    Buf path = {0};
    char *text = NULL;
    size_t len = 0;
    Jwt jwt;
    int64_t issued_s = 0;
    bool is_key = make_path(dir, key, &path);
    buf_append_lit(&path, DELETED);
    Status status =
        is_key ? disk_read_file(buf_text(&path), JWT_BYTES_MAX, &text, &len) : ERR_NOT_FOUND;
    if (status == OK && jwt_read(slice_trim(slice_from(text, len)), arena, NULL, &jwt) == OK)
        issued_s = jwt.issued_s;
    if (status != OK && is_key && path_state(buf_text(&path)) != PATH_ABSENT) {
        LOG_WARNING("Account stays deleted:", "%s cannot be read", buf_text(&path));
        issued_s = INT64_MAX;
    }
    mem_free(text);
    buf_done(&path);
    arena_free(arena);
    return issued_s;
}

Status account_folder_write(const char *dir, Slice key, Slice text) {
    Buf path = {0};
    Status status =
        make_path(dir, key, &path) ? disk_write_file(buf_text(&path), text, FILE_MODE) : ERR_DENIED;
    if (status == OK)
        status = disk_sync_dir(dir);
    buf_done(&path);
    return status;
}

Status account_folder_delete(const char *dir, Slice key, bool is_hard) {
    Buf path = {0}, kept = {0};
    Status status = make_path(dir, key, &path) ? OK : ERR_DENIED;
    if (status == OK && is_hard) {
        status = disk_remove(buf_text(&path));
    } else if (status == OK) {
        buf_printf(&kept, "%s" DELETED, buf_text(&path));
        status = disk_rename(buf_text(&path), buf_text(&kept));
    }
    if (status == OK)
        status = disk_sync_dir(dir);
    buf_done(&path);
    buf_done(&kept);
    return status == ERR_NOT_FOUND ? OK : status;
}
