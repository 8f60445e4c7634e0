#include "command/init/common_conf.h"

#include <xxhash.h>

#include "command/init/templates.h"
#include "io/path_check.h"
#include "proto/conf.h"
#include "proto/conf_clean.h"

static const char *source_path(const Init *init) {
    return init_folder_path(&init->folder, INIT_OPERATOR, INIT_COMMON);
}

static Slice digest_of(Slice text, Arena *arena) {
    return init_text(arena, "%016llx", (unsigned long long)XXH3_64bits(text.ptr, text.len));
}

/* Other files and the variables may exist only on the hosts. */
static Status read_nothing(void *cookie, const char *path, Buf *out_text, Buf *out_error) {
    return OK;
}

/* As a backup target, this value asks for no folder to be set up. */
static const char *any_variable(void *cookie, const char *name) {
    return "s3://variable";
}

static const ConfSource ELSEWHERE = {.read = read_nothing, .environment = any_variable};

static const ConfValue *find_option(const ConfValue *map, Slice name) {
    for (const ConfValue *one = map->list.first; one != NULL; one = one->next)
        if (slice_equal_ignoring_case(one->key, name))
            return one;
    return NULL;
}

static Status note_backup(Init *init, const ConfValue *common) {
    const ConfValue *backup = find_option(common, LIT("backup"));
    Slice target = {0};

    if (backup != NULL) {
        const ConfValue *to = backup->type == CONF_MAP ? find_option(backup, LIT("to")) : NULL;
        if (to == NULL || !conf_text(to, &target) || target.len == 0)
            return init_fail(&init->error,
                             "%s:%u: this backup block replaces the whole one of init, so it needs "
                             "\"to\"",
                             source_path(init), backup->line);
    }
    init->settings.common_backup_to = arena_copy(init->arena, target);
    return OK;
}

/* Blocks are not merged, so the server would drop the one in common.conf. */
static Status check_not_set_twice(Init *init, const ConfValue *common) {
    Buf text = {0};
    Conf *host = NULL;

    template_write_config(&text, &init->settings, 0);
    Status status =
        conf_parse(LIT("holdwater.conf"), buf_slice(&text), &ELSEWHERE, &init->error, &host);
    for (const ConfValue *one = common->list.first; one != NULL && status == OK; one = one->next)
        if (find_option(conf_root(host), one->key))
            status =
                init_fail(&init->error,
                          "%s:%u: each host's holdwater.conf has \"%.*s\" already, and the two "
                          "would not be merged. Make this change in those files",
                          source_path(init), one->line, SLICE_ARG(one->key));
    conf_free(host);
    buf_done(&text);
    return status;
}

static Status read_source(Init *init, Slice *out_text) {
    const char *path = source_path(init);
    Slice saved;

    if (init_folder_read(&init->folder, path, &saved) != OK)
        return ERR_IO;
    if (conf_clean(init->arena, saved, out_text, &init->error) != OK)
        return init_fail(&init->error, " (%s)", path);
    return OK;
}

Status init_common_read(Init *init, Slice *out_text) {
    const InitAction action = init->arguments.action;
    Slice text = slice_of_text(TEMPLATE_COMMON);
    Conf *conf = NULL;

    if (init->before.common_digest.len || path_state(source_path(init)) != PATH_ABSENT) {
        if (read_source(init, &text) != OK)
            return ERR_IO;
        const Slice rotated = init_with_rotated_secrets(init, text);
        if (!slice_equal(rotated, text))
            init_folder_put(&init->folder, INIT_OPERATOR, INIT_COMMON, rotated);
        text = rotated;
    } else if (action == INIT_CREATE || action == INIT_UPDATE) {
        init_folder_put(&init->folder, INIT_OPERATOR, INIT_COMMON, text);
    } else {
        return OK;
    }
    if (conf_parse(slice_of_text(source_path(init)), text, &ELSEWHERE, &init->error, &conf) != OK)
        return ERR_SYNTAX;
    init->settings.common_digest = digest_of(text, init->arena);
    Status status = note_backup(init, conf_root(conf));
    if (status == OK)
        status = check_not_set_twice(init, conf_root(conf));
    if (status == OK)
        *out_text = text;
    conf_free(conf);
    return status;
}

Status init_common_put(Init *init, Slice text) {
    for (size_t i = 0; init->settings.common_digest.len && i < init->settings.host_count; i++) {
        const Slice host = init->settings.hosts[i];
        const char *path = init_folder_path(&init->folder, host, INIT_COMMON);
        Slice found;

        if (init_folder_read_optional(&init->folder, path, &found) != OK)
            return ERR_IO;
        if (found.len && !slice_equal(found, text) &&
            !slice_equal(digest_of(found, init->arena), init->before.common_digest))
            return init_fail(&init->error,
                             "%s was edited, but it is only a copy. Make the change in %s, and "
                             "delete the copy",
                             path, source_path(init));
        init_folder_put(&init->folder, host, INIT_COMMON, text);
    }
    return OK;
}
