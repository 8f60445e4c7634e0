#include "admin/bucket_command.h"

#include <stdio.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "admin/bucket/bucket_access.h"
#include "cli/printable.h"

#define EVICT_KEY  "holdwater.evict"
#define BACKUP_KEY "holdwater.backup"

typedef enum ValueKind { VALUE_TEXT, VALUE_ON_OFF, VALUE_ON_OFF_DEFAULT } ValueKind;

typedef struct Setting {
    const char *flag, *key;
    ValueKind kind;
    const char *choices; /* for an error */
} Setting;

static const Setting SETTINGS[] = {
    {"authors", "holdwater.audit", VALUE_ON_OFF, "on or off"},
    {"read-replicas", "holdwater.read_replicas", VALUE_TEXT, "clusters with commas, or none"},
    {"evict", EVICT_KEY, VALUE_ON_OFF, "on or off"},
    {"backup", BACKUP_KEY, VALUE_ON_OFF, "on or off"},
    {"sequence-jump", "holdwater.sequence_jump", VALUE_ON_OFF_DEFAULT, "on, off or default"},
    {"keep-edits", "holdwater.keep_edits", VALUE_ON_OFF, "on or off"},
};
enum { SETTING_COUNT = sizeof SETTINGS / sizeof SETTINGS[0] };

/* As the metadata has it; "" removes the key. NULL: the setting has no such value. */
static const char *value_of(const Setting *setting, const char *given) {
    if (setting->kind == VALUE_TEXT)
        return given[0] ? given : NULL;
    if (strcmp(given, "on") == 0)
        return "true";
    if (strcmp(given, "off") == 0)
        return "false";
    return setting->kind == VALUE_ON_OFF_DEFAULT && strcmp(given, "default") == 0 ? "" : NULL;
}

static bool find_stream(Side *side, const char *name, bool is_stream, Buf *out_stream) {
    json_auto_t *streams = side_list(side, "streams", "STREAM.NAMES", "");
    size_t count = 0;

    if (!streams)
        return false;
    for (size_t i = 0; i < json_array_size(streams); i++) {
        const Slice stream = slice_of_text(json_string_value(json_array_get(streams, i)));
        if ((is_stream ? slice_equal : bucket_is_named)(stream, slice_of_text(name)))
            buf_printf(out_stream, "%s%.*s", count++ ? " and " : "", SLICE_ARG(stream));
    }
    if (count == 0)
        return side_fail(side, "the account of this login has no %sstream %s",
                         is_stream ? "" : "bucket or ", name);
    return count == 1 || side_fail(side, "%s may mean %s: give one of these names with --stream",
                                   name, buf_text(out_stream));
}

static bool has_limit(const json_t *config) {
    return number_of(config, "max_bytes") > 0 || number_of(config, "max_msgs") > 0;
}

static const char *remark_on(const Setting *setting, bool is_on, const json_t *config) {
    if (strcmp(setting->key, BACKUP_KEY) == 0)
        return is_on ? ". The next backup has all of it"
                     : ". A restore to a time from now on brings it back empty";
    return strcmp(setting->key, EVICT_KEY) == 0 && is_on && !has_limit(config)
               ? ". It evicts nothing until it has max_bytes"
               : "";
}

/* The server takes only the key that the header names, so it loses no change that comes between.
 * Release 0.4 takes the whole config, except for an object store. */
static bool set(Side *side, const char *stream, const Setting *setting, const char *given) {
    json_auto_t *info = side_call(side, NULL, "STREAM.INFO.%s", stream);
    json_t *config = json_object_get(info, "config");
    const char *value = value_of(setting, given);
    const bool is_eviction = strcmp(setting->key, EVICT_KEY) == 0;
    const bool is_on = strcmp(value, "true") == 0;

    if (!info)
        return false;
    if (!json_is_object(json_object_get(config, "metadata")))
        json_object_set_new(config, "metadata", json_object());
    if (json_object_set_new(json_object_get(config, "metadata"), setting->key, json_string(value)))
        return side_fail(side, "--%s has a value that JSON cannot hold", setting->flag);
    if (is_eviction)
        json_object_set_new(config, "discard", json_string(is_on ? "old" : "new"));
    side->header = (SideHeader){"HW-Bucket-Key", setting->key};
    const bool is_done =
        succeeded(side_call(side, json_incref(config), "STREAM.UPDATE.%s", stream));
    side->header = (SideHeader){0};
    if (!is_done && (side->code == 0 || side->code == CODE_UNAVAILABLE))
        buf_append_lit(side->error, ". The outcome is unknown: run this again");
    if (!is_done)
        return false;
    print_safely(stdout, "%s: %s is %s%s\n", stream, setting->key, value[0] ? value : "removed",
                 remark_on(setting, is_on, config));
    return true;
}

static bool set_all(Side *side, const Arguments *arguments) {
    Buf stream = {0};
    bool is_done =
        find_stream(side, arguments->words.at[0], flag_is_given(arguments, "stream"), &stream);

    for (size_t i = 0; is_done && i < SETTING_COUNT; i++) {
        const char *given = flag_text(arguments, SETTINGS[i].flag);
        is_done = !given || set(side, buf_text(&stream), &SETTINGS[i], given);
    }
    buf_done(&stream);
    return is_done;
}

int bucket_command_run(const Arguments *arguments) {
    size_t count = 0;

    for (size_t i = 0; i < SETTING_COUNT; i++) {
        const char *given = flag_text(arguments, SETTINGS[i].flag);
        if (given && !value_of(&SETTINGS[i], given))
            return arguments_refuse(arguments, "--%s takes %s", SETTINGS[i].flag,
                                    SETTINGS[i].choices);
        count += given != NULL;
    }
    if (count == 0)
        return arguments_refuse(
            arguments,
            "give --authors, --read-replicas, --evict, --backup, --sequence-jump or --keep-edits");
    Admin admin = admin_from_flags(arguments, "holdwater bucket set");
    const bool is_done = admin_connect(&admin, ADMIN_APP) && set_all(&admin.side, arguments);

    if (!is_done)
        print_safely(stderr, "holdwater bucket set: %s\n", buf_text(&admin.error));
    admin_close(&admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return is_done ? 0 : EXIT_USAGE;
}
