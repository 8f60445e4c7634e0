#include "command/init/files.h"

#include "command/init/deploy_script.h"
#include "command/init/templates.h"
#include "io/path_check.h"

Status init_put_certificate(Init *init, Slice host) {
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

/* ---- secrets in edited files ---- */

static bool contains(Slice text, Slice part) {
    return slice_find_slice(text, part) < text.len;
}

/* Only a whole word: an operator may have put a short secret into init.json. */
static Slice replace_all(Slice text, Slice old, Slice value, Arena *arena) {
    Slice done = LIT("");
    for (size_t at; (at = slice_find_slice(text, old)) < text.len;
         text = slice_from_at(text, at + old.len)) {
        const size_t end = at + old.len;
        const bool is_word = (at == 0 || strchr("\"' :=", text.ptr[at - 1])) &&
                             (end == text.len || strchr("\"'\r\n ,}@", text.ptr[end]));
        done = init_text(arena, "%s%.*s%.*s", done.ptr, (int)at, text.ptr,
                         SLICE_ARG(is_word ? value : old));
    }
    return done.len ? init_text(arena, "%s%.*s", done.ptr, SLICE_ARG(text)) : text;
}

static bool is_configured(const InitSettings *settings, InitSecret secret) {
    return secret != SECRET_ROUTE || settings->host_count > 1;
}

/* As config has it. Empty: it has been moved elsewhere, as into a variable. */
static Slice find_secret(const Init *init, Slice config, InitSecret secret) {
    const Slice found = init_secret_find(config, secret);
    const Slice known = init_secret_configured(&init->before, secret);

    for (Slice line; !found.len && slice_cut(&config, '\n', &line);)
        if (!slice_starts_with(slice_trim(line), LIT("//")) &&
            contains(slice_first(line, slice_find(line, '#')), known))
            return known; /* the file has only been reformatted */
    return found;
}

static Status note_edited_secret(Init *init, const char *path, Slice config, InitSecret secret) {
    const Slice found = find_secret(init, config, secret);
    const char *name = init_secret_name(secret);
    InitSettings random = {0};

    if (secret_set_has(init->rotated, secret))
        return found.len
                   ? OK
                   : init_fail(&init->error,
                               "%s does not have the secret \"%s\" where init wrote it, so nothing "
                               "was changed. Change that one by hand, and leave it out of --rotate",
                               path, name);
    if (init->edited_secrets[secret].len ||
        slice_equal(found, init_secret_configured(&init->before, secret)))
        return OK;
    if (!found.len && init_secrets_make(&random, 1u << secret, init->arena, &init->error) != OK)
        return ERR_IO;
    init->edited_secrets[secret] = found.len ? found : init_secret_configured(&random, secret);
    buf_printf(&init->report, "The secret \"%s\" was changed in %s. Any new file has %s.\n", name,
               path, found.len ? "the changed one" : "a random one: replace it with yours");
    return OK;
}

static void note_edited_backup_login(Init *init, const char *path, Slice config) {
    const InitSettings *before = &init->before;
    const BackupLogin found = init_backup_login_find(config, init->arena);
    const BackupLogin known =
        init_backup_login_quote(before->backup_access_key, before->backup_secret_key, init->arena);

    if (init->rotated & BACKUP_LOGIN || init->edited_backup_login.access_key.len ||
        !before->backup_access_key.len || !found.access_key.len ||
        init_backup_login_equal(found, known))
        return;
    init->edited_backup_login = found;
    buf_printf(&init->report,
               "The backup login was changed in %s. Any new file has the changed one.\n", path);
}

Status init_read_edited_secrets(Init *init) {
    for (size_t i = 0; i < init->before.host_count; i++) {
        const char *path = init_folder_path(&init->folder, init->before.hosts[i], INIT_CONFIG);
        Slice config;
        if (init_folder_read_optional(&init->folder, path, &config) != OK)
            return ERR_IO;
        note_edited_backup_login(init, path, config);
        for (InitSecret secret = 0; config.len && secret < INIT_SECRETS; secret++)
            if (is_configured(&init->before, secret) &&
                note_edited_secret(init, path, config, secret) != OK)
                return ERR_IO;
    }
    return OK;
}

static Slice with_edited_secrets(const Init *init, Slice text) {
    for (InitSecret secret = 0; secret < INIT_SECRETS; secret++)
        if (init->edited_secrets[secret].len)
            text = init_secret_set(text, secret, init->edited_secrets[secret], init->arena);
    if (init->edited_backup_login.access_key.len)
        text = init_backup_login_set(text, init->edited_backup_login, init->arena);
    return text;
}

Slice init_with_rotated_secrets(const Init *init, Slice text) {
    for (InitSecret secret = 0; text.len && secret < INIT_SECRETS; secret++) {
        if (!secret_set_has(init->rotated, secret))
            continue;
        const Slice value = init_secret_configured(&init->settings, secret);
        text = init_secret_set(text, secret, value, init->arena);
        text = replace_all(text, init_secret_configured(&init->before, secret), value, init->arena);
        text = replace_all(text, init_secret_plain(&init->before, secret),
                           init_secret_plain(&init->settings, secret), init->arena);
    }
    if (init->rotated & BACKUP_LOGIN)
        text = init_backup_login_set(text, init->new_backup_login, init->arena);
    return text;
}

Status init_check_backup_login(Init *init) {
    const InitSettings *settings = &init->settings;

    for (size_t i = 0; init->rotated & BACKUP_LOGIN && i < settings->host_count; i++) {
        const char *path = settings->common_backup_to.len
                               ? init_folder_path(&init->folder, INIT_OPERATOR, INIT_COMMON)
                               : init_folder_path(&init->folder, settings->hosts[i], INIT_CONFIG);
        Slice text = {0};
        (void)init_folder_preview(&init->folder, path, &text);
        if (!init_backup_login_equal(init_backup_login_find(text, init->arena),
                                     init->new_backup_login))
            return init_fail(&init->error,
                             "%s has no backup block with access_key and secret_key, so nothing "
                             "was changed. If the backups go to a folder, they need no login",
                             path);
    }
    return OK;
}

static bool lacks_rotated_secret(const Init *init, Slice found, Slice wanted) {
    for (InitSecret secret = 0; secret < INIT_SECRETS; secret++) {
        const Slice value = init_secret_plain(&init->settings, secret);
        if (secret_set_has(init->rotated, secret) && contains(wanted, value) &&
            !contains(found, value))
            return true;
    }
    return false;
}

/* ---- files ---- */

static Status read_rotated(Init *init, Slice part, const char *name, Slice *out_text) {
    const Status status = init_folder_read_optional(
        &init->folder, init_folder_path(&init->folder, part, name), out_text);
    if (status == OK)
        *out_text = init_with_rotated_secrets(init, *out_text);
    return status;
}

/* Puts text, and clears both texts. */
static Status put_text(Init *init, Slice part, const char *name) {
    const char *new_name = init_text(init->arena, "%s.new", name).ptr;
    const Slice old_text = init_with_rotated_secrets(init, buf_slice(&init->old_text));
    const Slice text = buf_slice(&init->text);
    Slice found, unmerged;

    if (read_rotated(init, part, name, &found) != OK ||
        read_rotated(init, part, new_name, &unmerged) != OK)
        return ERR_IO;
    const bool is_edited = found.len && !slice_equal(found, old_text);
    if (!is_edited)
        init_folder_put(&init->folder, part, name,
                        found.len ? text : with_edited_secrets(init, text));
    else if (init->rotated)
        init_folder_put(&init->folder, part, name, found);
    if (is_edited && (!slice_equal(old_text, text) || lacks_rotated_secret(init, found, text))) {
        const Slice last_host = init->settings.hosts[init->settings.host_count - 1];
        const bool has_new_hosts =
            init_find_host(&init->before, last_host) == init->before.host_count;
        init_folder_put(&init->folder, part, new_name, with_edited_secrets(init, text));
        buf_printf(&init->report,
                   "%s was edited. First merge %s into it, then delete that one%s.\n",
                   init_folder_path(&init->folder, part, name), new_name,
                   has_new_hosts && !slice_equal(part, INIT_OPERATOR)
                       ? ", and repeat your edits for each new host"
                       : "");
    } else if (unmerged.len && init->rotated) {
        init_folder_put(&init->folder, part, new_name, unmerged);
    }
    buf_clear(&init->old_text);
    buf_clear(&init->text);
    return OK;
}

static Status put_host(Init *init, size_t at) {
    const Slice host = init->settings.hosts[at];
    const size_t old_at = init_find_host(&init->before, host);
    if (old_at < init->before.host_count) {
        template_write_config(&init->old_text, &init->before, old_at);
    } else {
        if (init_folder_check_absent(&init->folder, host) != OK ||
            init_put_certificate(init, host) != OK)
            return ERR_IO;
        init_folder_put(&init->folder, host, "ca.pem", init->ca.certificate);
        if (init->settings.backup_ca.len)
            init_folder_put(&init->folder, host, "backup-ca.pem", init->settings.backup_ca);
    }
    template_write_config(&init->text, &init->settings, at);
    return put_text(init, host, INIT_CONFIG);
}

static Status put_region_context(Init *init, Slice region) {
    if (init_region_size(&init->before, region))
        template_write_region_context(&init->old_text, &init->before, region);
    template_write_region_context(&init->text, &init->settings, region);
    return put_text(init, INIT_OPERATOR,
                    init_text(init->arena, "nats-app-%.*s.json", SLICE_ARG(region)).ptr);
}

void init_put_settings(Init *init) {
    template_write_settings(&init->text, &init->settings);
    init_folder_put(&init->folder, INIT_OPERATOR, "init.json", buf_slice(&init->text));
    buf_clear(&init->text);
}

void init_put_deploy_script(Init *init) {
    if (init_is_local(&init->settings))
        return;
    deploy_script_write(&init->text, &init->settings);
    init_folder_put(&init->folder, INIT_OPERATOR, INIT_DEPLOY_SCRIPT, buf_slice(&init->text));
    buf_clear(&init->text);
}

Status init_put_files(Init *init) {
    InitSettings *settings = &init->settings;
    Slice region;

    path_write_absolute(&init->text, init->folder.path);
    settings->operator_dir = init_text(init->arena, "%s/operator", buf_text(&init->text));
    settings->has_rclone = true;
    settings->texts_version = INIT_TEXTS_WITH_CLUSTER_LABEL;
    buf_clear(&init->text);
    for (size_t i = 0; i < settings->host_count; i++)
        if (put_host(init, i) != OK)
            return ERR_IO;
    for (const OperatorFile *file = OPERATOR_FILES; file->name; file++) {
        if (init->before.host_count)
            file->write(&init->old_text, &init->before);
        file->write(&init->text, settings);
        if (put_text(init, INIT_OPERATOR, file->name) != OK)
            return ERR_IO;
    }
    for (size_t at = 0; settings->host_region_count && init_next_region(settings, &at, &region);)
        if (put_region_context(init, region) != OK)
            return ERR_IO;
    init_put_deploy_script(init);
    init_put_settings(init);
    return OK;
}
