#include "command/own_server.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/commands.h"
#include "command/monitor_port.h"
#include "config/command_line.h"
#include "config/options.h"
#include "proto/conf_password.h"
#include "proto/json_members.h"
#include "proto/url.h"

enum { ARGUMENT_BYTES_MAX = 128 * 1024 };

/* ---- its command line ---- */

static bool is_server(const char *path) {
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    return strcmp(name, "holdwater") == 0 || strcmp(name, "nats-server") == 0;
}

static void read_first_process(Buf *out) {
    FILE *file = fopen("/proc/1/cmdline", "re");

    if (!file)
        return;
    out->len = fread(buf_reserve(out, ARGUMENT_BYTES_MAX), 1, ARGUMENT_BYTES_MAX, file);
    (void)fclose(file);
}

OwnServer own_server_find(void) {
    const char *file = getenv("HOLDWATER_CONFIG");
    OwnServer own = {.is_named = file && file[0]};

    if (own.is_named)
        buf_printf(&own.text, "holdwater%c-c%c%s", '\0', '\0', file);
    else
        read_first_process(&own.text);
    (void)buf_text(&own.text);
    /* With "docker run --init", the server's command line follows that of the init program. */
    for (size_t at = 0; at < own.text.len; at += strlen(own.text.ptr + at) + 1)
        if (own.words.len || is_server(own.text.ptr + at))
            vec_push(&own.words, own.text.ptr + at);
    if (own.words.len > 1 && command_find(own.words.at[1]))
        own.words.len = 0;
    return own;
}

void own_server_done(OwnServer *own) {
    vec_done(&own->words);
    buf_done(&own->text);
}

bool own_server_write_config(Buf *out_path) {
    OwnServer own = own_server_find();
    CommandLine line;
    Buf ignored = {0};
    bool is_found = false;

    if (own.words.len) {
        is_found = command_line_parse((int)own.words.len, own.words.at, &ignored, &line) == OK &&
                   line.config_file.len;
        if (is_found)
            buf_append(out_path, line.config_file);
        command_line_done(&line);
    }
    buf_done(&ignored);
    own_server_done(&own);
    return is_found;
}

/* ---- its address and logins ---- */

/* A certificate rarely names the loopback address, so the client expects its first DNS name. */
static void add_tls_name(Buf *out, Slice cert_file) {
    Buf path = {0}, name = {0};

    buf_append(&path, cert_file);
    BIO *file = BIO_new_file(buf_text(&path), "r");
    X509 *cert = file ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
    GENERAL_NAMES *names = cert ? X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL) : NULL;
    for (int i = 0; i < sk_GENERAL_NAME_num(names) && name.len == 0; i++) {
        const GENERAL_NAME *each = sk_GENERAL_NAME_value(names, i);
        if (each->type == GEN_DNS)
            buf_append(&name, slice_from((const char *)ASN1_STRING_get0_data(each->d.dNSName),
                                         (size_t)ASN1_STRING_length(each->d.dNSName)));
    }
    if (name.len && name.ptr[0] == '*') /* any label matches */
        name.ptr[0] = 'x';
    json_add_text_unless_empty(out, "tls_name", buf_slice(&name));
    GENERAL_NAMES_free(names);
    X509_free(cert);
    BIO_free(file);
    buf_done(&path);
    buf_done(&name);
}

static void add_address(Buf *out, const Options *options) {
    const TlsOptions *tls = &options->tls;
    const bool has_tls = tls->is_set && tls->pair_count && !options->allow_non_tls;
    Buf url = {0};

    buf_append(&url, has_tls ? LIT("tls://") : LIT("nats://"));
    url_write_address(&url, host_to_dial(options->host), (unsigned)options->port);
    if (options->port > 0)
        json_add_text(out, "url", buf_slice(&url));
    buf_done(&url);
    if (!has_tls)
        return;
    json_add_text(out, "ca", tls->ca_file.len ? tls->ca_file : tls->pairs[0].cert_file);
    add_tls_name(out, tls->pairs[0].cert_file);
}

static bool is_usable(const UserOptions *user) {
    return user->password.len && conf_password_kind(user->password) == PASSWORD_PLAIN &&
           !user->needs_proxy && (!user->connections || user->connections & AUTH_STANDARD);
}

/* It takes the first user of that account, and prefers one without limits on its permissions. */
static void add_login(Buf *out, const char *member, const Options *options, size_t account) {
    const UserOptions *chosen = NULL;

    for (size_t i = 0; i < options->authorization.users.len; i++) {
        const UserOptions *user = &options->authorization.users.at[i];
        if (user->account == account && is_usable(user) &&
            (!chosen || (chosen->permissions.is_set && !user->permissions.is_set)))
            chosen = user;
    }
    if (!chosen)
        return;
    json_add_name(out, member);
    buf_append_char(out, '{');
    json_add_text(out, "user", chosen->name);
    json_add_text(out, "password", chosen->password);
    buf_append_char(out, '}');
}

/* Among several accounts with JetStream, a command must not guess. */
static void add_logins(Buf *out, const Options *options) {
    size_t count = 0, app = 0;

    for (size_t i = 0; i < options->accounts.len; i++) {
        if (options->accounts.at[i].has_jetstream) {
            app = i;
            count++;
        }
    }
    add_login(out, "system", options, ACCOUNT_SYSTEM);
    if (count == 1)
        add_login(out, "app", options, app);
}

bool own_server_write_access(Buf *out_json) {
    OwnServer own = own_server_find();
    const bool is_found = own.words.len > 0;
    Buf error = {0}, warnings = {0};
    Options *options = NULL;
    CommandLine line;

    if (is_found) {
        buf_append_char(out_json, '{');
        json_add_bool(out_json, "is_named", own.is_named);
        if (command_line_parse((int)own.words.len, own.words.at, &error, &line) == OK &&
            options_load(&line, NULL, &error, &warnings, &options) == OK) {
            add_address(out_json, options);
            add_logins(out_json, options);
        } else {
            json_add_text(out_json, "error", slice_trim(buf_slice(&error)));
        }
        buf_append_char(out_json, '}');
        options_free(options);
        command_line_done(&line);
    }
    buf_done(&error);
    buf_done(&warnings);
    own_server_done(&own);
    return is_found;
}
