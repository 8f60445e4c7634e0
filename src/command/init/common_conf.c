#include "command/init/common_conf.h"

#include <xxhash.h>

#include "command/init/conf_text.h"
#include "command/init/templates.h"
#include "config/directive.h"
#include "io/path_check.h"
#include "proto/conf_clean.h"

/* The first copy has all that the others do not. */
static const struct {
    const char *file, *block;
} COPIES[COMMON_COPIES] = {
    {INIT_COMMON, NULL}, {INIT_COMMON_JETSTREAM, "jetstream"}, {INIT_COMMON_ACCOUNTS, "accounts"}};

/* holdwater.conf sets these options by another one, which would overrule them. */
static const struct {
    const char *option, *set_by;
} OVERRULED[] = {{"host", "listen"}, {"port", "listen"}, {"https_port", "https"}};

bool init_common_is_copy(Slice name) {
    for (size_t i = 0; i < COMMON_COPIES; i++)
        if (slice_equal(name, slice_of_text(COPIES[i].file)))
            return true;
    return false;
}

static const char *source_path(const Init *init) {
    return init_folder_path(&init->folder, INIT_OPERATOR, INIT_COMMON);
}

static Slice digest_of(Slice text, Arena *arena) {
    return init_text(arena, "%016llx", (unsigned long long)XXH3_64bits(text.ptr, text.len));
}

static Status note_backup(Init *init, const ConfValue *common) {
    const ConfValue *backup = init_conf_find(common, "backup");
    Slice target = {0};

    if (backup != NULL) {
        const ConfValue *to = init_conf_find(backup, "to");
        if (to == NULL || !conf_text(to, &target) || target.len == 0)
            return init_fail(&init->error,
                             "%s:%u: this backup block replaces the whole one of init, so it needs "
                             "\"to\"",
                             source_path(init), backup->line);
    }
    init->settings.common_backup_to = arena_copy(init->arena, target);
    return OK;
}

/* ---- what holdwater.conf has already ---- */

/* The option of block that sets the same as one. Accounts have no table, and differ by case. */
static const ConfValue *find_rival(const ConfValue *block, DirectiveTable table,
                                   const ConfValue *one) {
    const Directive *row = directive_find(table, one->key);

    if (table.count == 0)
        return conf_get(block, one->key);
    for (const ConfValue *other = block->list.first; other != NULL; other = other->next)
        if (slice_equal_ignoring_case(other->key, one->key) ||
            (row != NULL && row == directive_find(table, other->key)))
            return other;
    for (size_t i = 0; row != NULL && i < sizeof OVERRULED / sizeof OVERRULED[0]; i++)
        if (slice_equal(directive_name(row), slice_of_text(OVERRULED[i].option)))
            return init_conf_find(block, OVERRULED[i].set_by);
    return NULL;
}

static bool is_merged(const ConfValue *one) {
    return (key_is(one, "jetstream") || key_is(one, "accounts")) && one->type == CONF_MAP &&
           one->variable == NULL;
}

static Status check_block(Init *init, const ConfValue *common, const ConfValue *host,
                          DirectiveTable table, bool is_top) {
    for (const ConfValue *one = common->list.first; one != NULL; one = one->next) {
        const ConfValue *rival = find_rival(host, table, one);
        if (rival == NULL)
            continue;
        if (!is_top || !is_merged(one))
            return init_fail(&init->error,
                             "%s:%u: each host's holdwater.conf has \"%.*s\" already, which would "
                             "overrule this. Make this change in those files",
                             source_path(init), one->line, SLICE_ARG(rival->key));
        const bool is_jetstream = key_is(one, "jetstream");
        if (one->replaced || one != init_conf_find(common, is_jetstream ? "jetstream" : "accounts"))
            return init_fail(&init->error,
                             "%s:%u: the file has two \"%.*s\" blocks. Put their contents into one",
                             source_path(init), one->line, SLICE_ARG(one->key));
        if (check_block(init, one, rival,
                        is_jetstream ? options_jetstream_table() : (DirectiveTable){0},
                        false) != OK)
            return ERR_SYNTAX;
    }
    return OK;
}

static Status check_not_set_twice(Init *init, const ConfValue *common) {
    Buf text = {0};
    Conf *host = NULL;

    template_write_config(&text, &init->settings, 0);
    Status status = init_conf_parse(INIT_CONFIG, buf_slice(&text), &init->error, &host);
    if (status == OK)
        status = check_block(init, common, conf_root(host), options_top_table(), true);
    conf_free(host);
    buf_done(&text);
    return status;
}

/* ---- the copies ---- */

/* This keeps only the line ends of part, which lies in text. */
static void write_blanked(Buf *out, Slice part) {
    for (size_t i = 0; i < part.len; i++)
        if (part.ptr[i] == '\n')
            buf_append_char(out, '\n');
}

/* This returns the contents of the block, on their own lines, and takes the block out of text. */
static Slice take_block(Init *init, const char *name, Slice *text) {
    Buf contents = {0}, rest = {0};
    Conf *conf = NULL;
    const ConfValue *block = NULL;

    if (init_conf_parse(INIT_COMMON, *text, &rest, &conf) == OK)
        block = init_conf_find(conf_root(conf), name);
    if (block == NULL || block->line > 1)
        buf_printf(&contents, "# A copy of the %s block of operator/" INIT_COMMON ".", name);
    if (block != NULL) {
        const OptionText found = init_conf_locate(*text, block);
        const size_t item_at = (size_t)(found.item.ptr - text->ptr);
        write_blanked(&contents, slice_first(*text, (size_t)(found.value.ptr - text->ptr)));
        buf_append(&contents, slice_from_at(slice_first(found.value, found.value.len - 1), 1));
        buf_append(&rest, slice_first(*text, item_at));
        write_blanked(&rest, found.item);
        buf_append(&rest, slice_from_at(*text, item_at + found.item.len));
        *text = arena_copy(init->arena, buf_slice(&rest));
    }
    const Slice kept = init_text(init->arena, "%s\n", buf_text(&contents));
    conf_free(conf);
    buf_done(&contents);
    buf_done(&rest);
    return kept;
}

/* The files of the blocks stay once they were needed, or the hosts would keep their last copies. */
static CommonCopies make_copies(Init *init, Slice text, const ConfValue *common) {
    InitSettings *settings = &init->settings;
    bool has_blocks = init->before.common_block_digests.len > 0;
    CommonCopies copies = {0};

    for (size_t i = 1; i < COMMON_COPIES; i++)
        has_blocks |= init_conf_find(common, COPIES[i].block) != NULL;
    settings->common_block_digests = LIT("");
    for (size_t i = 1; has_blocks && i < COMMON_COPIES; i++) {
        copies.texts[i] = take_block(init, COPIES[i].block, &text);
        settings->common_block_digests =
            init_text(init->arena, "%s%s%s", settings->common_block_digests.ptr, i > 1 ? "," : "",
                      digest_of(copies.texts[i], init->arena).ptr);
    }
    copies.texts[0] = text;
    settings->common_digest = digest_of(text, init->arena);
    return copies;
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

Status init_common_read(Init *init, CommonCopies *out_copies) {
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
    if (init_conf_parse(source_path(init), text, &init->error, &conf) != OK)
        return ERR_SYNTAX;
    Status status = note_backup(init, conf_root(conf));
    if (status == OK)
        status = check_not_set_twice(init, conf_root(conf));
    if (status == OK)
        *out_copies = make_copies(init, text, conf_root(conf));
    conf_free(conf);
    return status;
}

static Status put_copy(Init *init, Slice host, size_t at, Slice text) {
    const char *path = init_folder_path(&init->folder, host, COPIES[at].file);
    const Slice digests = at ? init->before.common_block_digests : init->before.common_digest;
    Slice found;

    if (init_folder_read_optional(&init->folder, path, &found) != OK)
        return ERR_IO;
    if (found.len && !slice_equal(found, text) &&
        slice_find_slice(digests, digest_of(found, init->arena)) == digests.len)
        return init_fail(&init->error,
                         "%s was edited, but it is only a copy. Make the change in %s, and "
                         "delete the copy",
                         path, source_path(init));
    init_folder_put(&init->folder, host, COPIES[at].file, text);
    return OK;
}

Status init_common_put(Init *init, const CommonCopies *copies) {
    const InitSettings *settings = &init->settings;
    const size_t count = settings->common_block_digests.len ? COMMON_COPIES : 1;

    for (size_t i = 0; settings->common_digest.len && i < settings->host_count; i++)
        for (size_t at = 0; at < count; at++)
            if (put_copy(init, settings->hosts[i], at, copies->texts[at]) != OK)
                return ERR_IO;
    return OK;
}
