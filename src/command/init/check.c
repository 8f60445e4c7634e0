#include "command/init/check.h"

#include "command/init/common_conf.h"
#include "config/options_elsewhere.h"

/* The check of one host. */
typedef struct Check {
    Init *init;
    Slice folder; /* the host's, with a slash at its end */
    bool lacks_variable, lacks_file;
} Check;

static Status read_file(void *cookie, const char *path, Buf *out_text, Buf *out_error) {
    Check *check = cookie;
    Slice text = {0};

    if (!slice_starts_with(slice_of_text(path), check->folder) ||
        !init_folder_preview(&check->init->folder, path, &text))
        check->lacks_file = true;
    buf_append(out_text, text);
    return OK;
}

/* The server asks for HOLDWATER_BUCKETS although no file names it. */
static const char *guess_variable(void *cookie, const char *name) {
    Check *check = cookie;

    if (strcmp(name, "HOLDWATER_BUCKETS") == 0)
        return NULL;
    check->lacks_variable = true;
    return init_text(check->init->arena, "s3://%s", name).ptr;
}

static bool contains(Slice text, Slice part) {
    return slice_find_slice(text, part) < text.len;
}

/* A line about a host's copy of common.conf is to name the file that the operator edits. */
static Slice with_source_name(const Check *check, Slice line) {
    const Slice rest = slice_from_at(line, check->folder.len);
    const Slice name = slice_first(rest, slice_find(rest, ':'));
    Init *init = check->init;

    if (!slice_starts_with(line, check->folder) || !init_common_is_copy(name))
        return line;
    return init_text(init->arena, "%s%.*s",
                     init_folder_path(&init->folder, INIT_OPERATOR, INIT_COMMON),
                     SLICE_ARG(slice_from_at(rest, name.len)));
}

/* All hosts have nearly the same files, so a line that out has for another host is left out. */
static void add_lines(const Check *check, const char *prefix, const Buf *lines, Buf *out) {
    for (Slice rest = buf_slice(lines), line; slice_cut(&rest, '\n', &line);) {
        const bool has_place = slice_starts_with(line, check->folder);
        const Slice after = slice_from_at(line, has_place ? check->folder.len : 0);
        const Slice text = has_place ? slice_from_at(after, slice_find(after, ' ')) : line;
        if (line.len && !contains(buf_slice(out), text))
            buf_printf(out, "%s%.*s\n", prefix, SLICE_ARG(with_source_name(check, line)));
    }
}

/* A guessed value cannot make a name unknown, but a missing file may use it as a variable. */
static bool is_certain(const Check *check, const Buf *errors) {
    return !check->lacks_file &&
           (!check->lacks_variable || contains(buf_slice(errors), LIT("unknown field")));
}

static Status check_host(Init *init, Slice host) {
    const char *path = init_folder_path(&init->folder, host, INIT_CONFIG);
    Check check = {init, slice_of_text(init_folder_path(&init->folder, host, ""))};
    const ConfSource source = {&check, read_file, guess_variable};
    Buf errors = {0}, notes = {0};
    Options *options = NULL;
    Slice text = {0};

    (void)init_folder_preview(&init->folder, path, &text);
    /* `holdwater -t` fails on the parser's warnings too, and so does a reload by systemd. */
    if (options_parse_for_other_host(slice_of_text(path), text, &source, &errors, &errors,
                                     &options) == OK) {
        if (errors.len == 0 && options_check_start(options, &notes) != OK)
            buf_printf(&errors, "%s: a start would fail: %s\n", path, buf_text(&notes));
        buf_clear(&notes);
        buf_append(&notes, buf_slice(&options->oddities));
        options_write_ignored(options, &notes);
    }
    const bool is_refused = errors.len && is_certain(&check, &errors);
    if (is_refused) {
        buf_append_lit(&init->error, "the servers would refuse this, so nothing was changed:\n");
        add_lines(&check, "  ", &errors, &init->error);
        init->error.len--; /* the caller ends the line */
    }
    add_lines(&check, "Warning: unless the host's own variables and files resolve this: ", &errors,
              &init->warnings);
    add_lines(&check, "Warning: ", &notes, &init->warnings);
    options_free(options);
    buf_done(&errors);
    buf_done(&notes);
    return is_refused ? ERR_SYNTAX : OK;
}

Status init_check_hosts(Init *init) {
    for (size_t i = 0; i < init->settings.host_count; i++)
        if (check_host(init, init->settings.hosts[i]) != OK)
            return ERR_SYNTAX;
    return OK;
}
