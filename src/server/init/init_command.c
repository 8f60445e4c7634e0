#include "server/init/init_command.h"

#include <stdio.h>

#include "io/file_owner.h"
#include "io/path_check.h"
#include "server/config/options.h"
#include "server/config/s3_address.h"
#include "server/init/arguments.h"
#include "server/init/authority.h"
#include "server/init/folder.h"
#include "server/init/next_steps.h"
#include "server/init/templates.h"

#define OPERATOR LIT("operator")

typedef struct Init {
    Arena *arena;
    InitArguments arguments;
    InitSettings before, settings; /* before has no hosts if the cluster is new */
    PemPair ca;
    InitFolder folder;
    Buf error, report;
    Buf old_text, text; /* of one file, from before and from settings */
} Init;

static Status put_certificate(Init *init, Slice host) {
    InitFolder *folder = &init->folder;
    PemPair pair = {0};
    if (init_folder_read_optional(folder, init_folder_path(folder, host, "server.key"),
                                  &pair.key) != OK ||
        authority_issue(init->ca, &init->settings, host, init->arena, &init->error, &pair) != OK)
        return ERR_IO;
    init_folder_put(folder, host, "server.key", pair.key);
    init_folder_put(folder, host, "server.pem", pair.certificate);
    return OK;
}

/* Puts text, and clears both texts. An edited file stays, and its new version goes beside it. */
static Status put_text(Init *init, Slice part, const char *name) {
    const char *path = init_folder_path(&init->folder, part, name);
    const Slice old_text = buf_slice(&init->old_text), text = buf_slice(&init->text);
    Slice found;
    if (init_folder_read_optional(&init->folder, path, &found) != OK)
        return ERR_IO;
    if (found.len == 0 || slice_equal(found, old_text)) {
        init_folder_put(&init->folder, part, name, text);
    } else if (!slice_equal(old_text, text)) {
        init_folder_put(&init->folder, part, init_text(init->arena, "%s.new", name).ptr, text);
        buf_printf(&init->report,
                   "%s was edited, so it is unchanged. First merge %s.new into it%s.\n", path, name,
                   slice_equal(part, OPERATOR) ? "" : ", and repeat your edits for each new host");
    }
    buf_clear(&init->old_text);
    buf_clear(&init->text);
    return OK;
}

static Status put_host(Init *init, size_t at) {
    const Slice host = init->settings.hosts[at];
    if (at < init->before.host_count) {
        template_write_config(&init->old_text, &init->before, at);
    } else {
        if (init_folder_check_absent(&init->folder, host) != OK ||
            put_certificate(init, host) != OK)
            return ERR_IO;
        init_folder_put(&init->folder, host, "ca.pem", init->ca.certificate);
        if (init->settings.backup_ca.len)
            init_folder_put(&init->folder, host, "backup-ca.pem", init->settings.backup_ca);
    }
    template_write_config(&init->text, &init->settings, at);
    return put_text(init, host, "holdwater.conf");
}

static Status put_cluster(Init *init) {
    path_write_absolute(&init->text, init->folder.path);
    init->settings.operator_dir = init_text(init->arena, "%s/operator", buf_text(&init->text));
    buf_clear(&init->text);
    for (size_t i = 0; i < init->settings.host_count; i++)
        if (put_host(init, i) != OK)
            return ERR_IO;
    for (const OperatorFile *file = OPERATOR_FILES; file->name; file++) {
        if (init->before.host_count)
            file->write(&init->old_text, &init->before);
        file->write(&init->text, &init->settings);
        if (put_text(init, OPERATOR, file->name) != OK)
            return ERR_IO;
    }
    template_write_settings(&init->text, &init->settings);
    init_folder_put(&init->folder, OPERATOR, "init.json", buf_slice(&init->text));
    return OK;
}

static Status read_backup_ca(Init *init) {
    const char *path = init->arguments.backup_ca_file.ptr;
    if (path == NULL)
        return OK;
    if (init_folder_read(&init->folder, path, &init->settings.backup_ca) != OK)
        return ERR_IO;
    if (!authority_is_certificate(init->settings.backup_ca))
        return init_fail(&init->error, "%s holds no PEM certificate", path);
    return OK;
}

/* --server-names and --store-key. */
static Status read_lost_cluster(Init *init) {
    const char *path = init->arguments.store_key_file.ptr;
    Slice *key = &init->settings.store_key;
    size_t names = 0;
    for (Slice rest = init->settings.server_names, name; slice_cut(&rest, ',', &name);)
        names++;
    if (names && names != init->settings.host_count)
        return init_fail(&init->error, "--server-names needs one name for each host");
    if (path == NULL)
        return OK;
    if (init_folder_read(&init->folder, path, key) != OK)
        return ERR_IO;
    while (slice_ends_with(*key, LIT("\n")) || slice_ends_with(*key, LIT("\r")))
        key->len--;
    bool is_line = key->len > 0;
    for (size_t i = 0; i < key->len; i++)
        is_line &= (unsigned char)key->ptr[i] >= ' ';
    return is_line ? OK : init_fail(&init->error, "%s must hold one line, the key", path);
}

/* The server's own parser judges the target, the endpoint and the times. */
static Status check_backup_block(Init *init) {
    Buf block = {0}, messages = {0};
    Options *options = NULL;
    template_write_backup(&block, &init->settings);
    Status status = options_parse(NULL, NULL, LIT("init"), buf_slice(&block), &(ConfSource){0},
                                  &messages, &messages, &options);
    if (status != OK) {
        const Slice line =
            slice_first(buf_slice(&messages), slice_find(buf_slice(&messages), '\n'));
        buf_append(&init->error, slice_from_at(line, slice_find(line, ' ') + 1)); /* no position */
    } else if (options->backup.every_ns == 0) {
        status = init_fail(&init->error, "--backup-every needs a time, such as 15m");
    } else {
        const char *fault = s3_address_check(options->backup.to, options->backup.endpoint);
        status = fault ? init_fail(&init->error, "backup: %s", fault) : OK;
    }
    options_free(options);
    buf_done(&block);
    buf_done(&messages);
    return status;
}

static Status create(Init *init) {
    InitSettings *settings = &init->settings;
    *settings = init->arguments.settings;
    init_settings_add_hosts(settings, init->arguments.hosts, init->arena);
    const size_t count = settings->host_count;
    settings->began_alone = count == 1;
    if (read_backup_ca(init) != OK || read_lost_cluster(init) != OK ||
        init_settings_check(settings, init->arena, &init->error) != OK)
        return ERR_SYNTAX;
    if (count != 1 && count != 3 && count != 5)
        return init_fail(&init->error,
                         "begin with one, three or five hosts, not %zu; --add-host adds more",
                         count);
    if (check_backup_block(init) != OK || init_folder_check_absent(&init->folder, OPERATOR) != OK ||
        init_settings_make_secrets(settings, init->arena, &init->error) != OK ||
        authority_create(settings->name, init->arena, &init->error, &init->ca) != OK)
        return ERR_IO;
    init_folder_put(&init->folder, OPERATOR, "ca.key", init->ca.key);
    init_folder_put(&init->folder, OPERATOR, "ca.pem", init->ca.certificate);
    init_folder_put(&init->folder, OPERATOR, "store-key",
                    init_text(init->arena, "%.*s\n", SLICE_ARG(settings->store_key)));
    next_steps_write_created(&init->report, settings, init->folder.path);
    return put_cluster(init);
}

/* Reads what an earlier run wrote, and applies the arguments to it. */
static Status load(Init *init) {
    InitFolder *folder = &init->folder;
    const char *path = init_folder_path(folder, OPERATOR, "init.json");
    Slice json;
    if (init_folder_read(folder, path, &json) != OK)
        return init_fail(&init->error, ". --out must be a folder that init has written");
    if (init_settings_parse(json, init->arena, &init->error, &init->before) != OK)
        return init_fail(&init->error, ": %s is corrupt", path);
    if (init_folder_read(folder, init_folder_path(folder, OPERATOR, "ca.pem"),
                         &init->ca.certificate) != OK ||
        init_folder_read(folder, init_folder_path(folder, OPERATOR, "ca.key"), &init->ca.key) != OK)
        return ERR_IO;
    init->settings = init->before;
    init->settings.days = init->arguments.settings.days;
    init_settings_add_hosts(&init->settings, init->arguments.hosts, init->arena);
    return init_settings_check(&init->settings, init->arena, &init->error);
}

static Status add(Init *init) {
    if (load(init) != OK || put_cluster(init) != OK)
        return ERR_IO;
    next_steps_write_added(&init->report, &init->settings, init->folder.path,
                           init->before.host_count);
    return OK;
}

static Status renew(Init *init) {
    Status status = load(init);
    for (size_t i = 0; i < init->settings.host_count && status == OK; i++)
        status = put_certificate(init, init->settings.hosts[i]);
    if (status == OK)
        next_steps_write_renewed(&init->report, &init->settings, init->folder.path);
    return status;
}

static Status run(Init *init) {
    const InitAction action = init->arguments.action;
    if (path_check_local(init->arguments.out, &init->error) != OK)
        return ERR_SYNTAX;
    init->folder =
        (InitFolder){.arena = init->arena, .error = &init->error, .path = init->arguments.out};
    file_owner_follow_folders();
    Status status = action == INIT_CREATE ? create(init)
                    : action == INIT_ADD  ? add(init)
                                          : renew(init);
    return status == OK ? init_folder_commit(&init->folder) : status;
}

int init_command_run(const Arguments *arguments) {
    Init init = {.arena = arena_new()};
    Status status = init_arguments_read(arguments, &init.error, &init.arguments);
    if (status == OK)
        status = run(&init);
    if (status == OK)
        (void)fputs(buf_text(&init.report), stdout);
    else
        (void)fprintf(stderr, "init: %s\n", buf_text(&init.error));
    vec_done(&init.folder.files);
    buf_done(&init.error);
    buf_done(&init.report);
    buf_done(&init.old_text);
    buf_done(&init.text);
    arena_free(init.arena);
    return status == OK ? 0 : 2;
}
