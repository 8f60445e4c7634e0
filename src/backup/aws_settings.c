#include "backup/aws_settings.h"

#include <errno.h>
#include <stdlib.h>

#include "base/mem.h"
#include "io/disk.h"
#include "proto/conf_clean.h"

enum { FILE_BYTES_MAX = 1024 * 1024 };

static Slice variable(const char *name) {
    return slice_of_text(getenv(name));
}

static Slice either(Slice first, Slice second) {
    return first.len ? first : second;
}

/* The env.sh of `holdwater init` points the AWS tools at the cluster's own S3 port. That does not
 * count for a target that is described in any other way. */
static bool is_of_env_sh(const TargetSettings *given, const char *name) {
    const Slice dir = variable("HOLDWATER_OPERATOR_DIR"), path = variable(name);
    const Slice file = slice_from_at(path, dir.len);
    return (given->is_of_block || given->endpoint.len) && dir.len && slice_starts_with(path, dir) &&
           (slice_equal(file, LIT("/aws-config")) || slice_equal(file, LIT("/ca.pem")));
}

static Slice path_variable(const TargetSettings *given, const char *name) {
    return is_of_env_sh(given, name) ? (Slice){0} : variable(name);
}

static Slice profile_name(const TargetSettings *given) {
    return is_of_env_sh(given, "AWS_CONFIG_FILE") ? LIT("default")
                                                  : either(variable("AWS_PROFILE"), LIT("default"));
}

static char separator_of(Slice line) {
    return slice_find(line, ':') < slice_find(line, '=') ? ':' : '=';
}

/* Lines before the first section count for any profile. */
static Slice profile_value(const TargetSettings *given, Slice file, const char *name) {
    bool is_in_profile = true;
    for (Slice line, key; slice_cut(&file, '\n', &line);) {
        line = slice_trim(line);
        if (slice_starts_with(line, LIT("["))) {
            Slice section = slice_from_at(slice_first(line, slice_find(line, ']')), 1);
            if (slice_starts_with(section, LIT("profile ")))
                section = slice_from_at(section, strlen("profile "));
            is_in_profile = slice_equal(slice_trim(section), profile_name(given));
        } else if (is_in_profile && slice_cut(&line, separator_of(line), &key) &&
                   slice_equal_ignoring_case(slice_trim(key), slice_of_text(name))) {
            return slice_trim(line);
        }
    }
    return (Slice){0};
}

/* Without a path it reads ~/.aws/<usual>, which a service may have no access to. */
static Status read_file(Slice given, const char *usual, Arena *arena, Slice *out_text) {
    Buf path = {0};
    char *text;
    size_t len;
    if (given.len)
        buf_append(&path, given);
    else
        buf_printf(&path, "%.*s/.aws/%s", SLICE_ARG(variable("HOME")), usual);
    Status status = disk_read_file(buf_text(&path), FILE_BYTES_MAX, &text, &len);
    if (status == OK) {
        Buf why = {0};
        status = conf_clean(arena, arena_copy(arena, slice_from(text, len)), out_text, &why);
        buf_done(&why);
        mem_free(text);
        if (status != OK)
            errno = EILSEQ;
    }
    buf_done(&path);
    return given.len ? status : OK;
}

/* All three come from one source. */
static Status find_keys(const TargetSettings *given, Slice config, Arena *arena, Buf *out_error,
                        AwsSettings *found) {
    if (given->access_key.len || given->secret_key.len) {
        found->access_key = given->access_key;
        found->secret_key = given->secret_key;
    } else if (!given->credentials_file.len && variable("AWS_ACCESS_KEY_ID").len) {
        found->access_key = variable("AWS_ACCESS_KEY_ID");
        found->secret_key = variable("AWS_SECRET_ACCESS_KEY");
        found->session_token = variable("AWS_SESSION_TOKEN");
    } else {
        const Slice path = either(given->credentials_file, variable("AWS_SHARED_CREDENTIALS_FILE"));
        Slice file = {0};
        if (read_file(path, "credentials", arena, &file) != OK) {
            buf_printf(out_error, "cannot read the credentials file %.*s: %s", SLICE_ARG(path),
                       strerror(errno));
            return ERR_IO;
        }
        if (!given->credentials_file.len && !profile_value(given, file, "aws_access_key_id").len)
            file = config;
        found->access_key = profile_value(given, file, "aws_access_key_id");
        found->secret_key = profile_value(given, file, "aws_secret_access_key");
        found->session_token = profile_value(given, file, "aws_session_token");
    }
    if (found->access_key.len && found->secret_key.len)
        return OK;
    buf_printf(out_error,
               "no credentials for S3: give access_key and secret_key, a credentials file with the "
               "profile \"%.*s\", or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
               SLICE_ARG(profile_name(given)));
    return ERR_DENIED;
}

Status aws_settings_find(const TargetSettings *given, Arena *arena, Buf *out_error,
                         AwsSettings *out_settings) {
    Slice config = {0};
    Status status = read_file(path_variable(given, "AWS_CONFIG_FILE"), "config", arena, &config);
    if (status != OK && status != ERR_NOT_FOUND) {
        buf_printf(out_error, "cannot read AWS_CONFIG_FILE: %s", strerror(errno));
        return status;
    }
    AwsSettings found = {
        .endpoint = either(
            either(given->endpoint, variable("AWS_ENDPOINT_URL_S3")),
            either(variable("AWS_ENDPOINT_URL"), profile_value(given, config, "endpoint_url"))),
        .ca_file = either(either(given->ca_file, path_variable(given, "AWS_CA_BUNDLE")),
                          profile_value(given, config, "ca_bundle")),
        .region =
            either(either(given->region, variable("AWS_REGION")),
                   either(variable("AWS_DEFAULT_REGION"), profile_value(given, config, "region"))),
    };
    found.region = either(found.region, LIT("us-east-1"));
    status = find_keys(given, config, arena, out_error, &found);
    if (status != OK)
        return status;
    Slice *texts[] = {&found.endpoint, &found.ca_file,    &found.session_token,
                      &found.region,   &found.access_key, &found.secret_key};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        *texts[i] = arena_copy(arena, slice_trim(*texts[i]));
    *out_settings = found;
    return OK;
}
