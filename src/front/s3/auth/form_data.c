#include "front/s3/auth/form_data.h"

#include "base/ascii.h"
#include "base/vec.h"

enum { BOUNDARY_BYTES_MAX = 70 }; /* RFC 2046 */

typedef enum Stage {
    IN_SKIPPED, /* before the first delimiter, or in a field behind the file */
    AFTER_DELIMITER,
    IN_HEADERS,
    IN_FIELD,
    IN_FILE,
    AFTER_END,
} Stage;

struct FormData {
    Arena *arena;
    Slice delimiter; /* CRLF "--" boundary; its only CR is the first byte */
    size_t matched;  /* so much of it ends the input so far, and is held back */
    Stage stage;
    bool has_reached_file;
    size_t bytes_beside_file; /* before it, and then behind it */
    size_t inserted_bytes;
    Buf text;             /* the line or the field so far */
    Slice name, filename; /* of the part */
    VEC(ObjectPair) fields;
};

static S3Fault malformed(void) {
    return s3_fault(S3_MalformedPOSTRequest, NULL);
}

/* ---- headers ---- */

/* *rest begins behind the opening quote. Browsers escape nothing, so a backslash before another
 * character stands for itself. */
static Slice cut_quoted(Slice *rest, Arena *arena) {
    Buf text = {0};
    size_t at = 0;
    for (; at < rest->len && rest->ptr[at] != '"'; at++) {
        if (rest->ptr[at] == '\\' && at + 1 < rest->len &&
            (rest->ptr[at + 1] == '"' || rest->ptr[at + 1] == '\\'))
            at++;
        buf_append_char(&text, rest->ptr[at]);
    }
    *rest = slice_from_at(*rest, at + 1);
    const Slice copy = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return copy;
}

/* value: `type; name=value; name="value"`. The result lies in arena; empty: there is none. */
static Slice find_parameter(Slice value, Slice wanted, Arena *arena) {
    for (;;) {
        value = slice_from_at(value, slice_find(value, ';') + 1);
        if (value.len == 0)
            return (Slice){0};
        const Slice parameter = slice_first(value, slice_find(value, ';'));
        const size_t name_len = slice_find(parameter, '=');
        if (name_len == parameter.len)
            continue;
        Slice text = slice_trim(slice_from_at(parameter, name_len + 1));
        if (slice_starts_with(text, LIT("\""))) {
            value = slice_from_at(value, (size_t)(text.ptr - value.ptr) + 1);
            text = cut_quoted(&value, arena);
        }
        if (slice_equal_ignoring_case(slice_trim(slice_first(parameter, name_len)), wanted))
            return arena_copy(arena, text);
    }
}

S3Fault form_data_new(Slice content_type, Arena *arena, FormData **out_form) {
    const Slice type = slice_trim(slice_first(content_type, slice_find(content_type, ';')));
    if (!slice_equal_ignoring_case(type, LIT("multipart/form-data")))
        return s3_fault(S3_PreconditionFailed, "A POST to a bucket must be multipart/form-data.");
    const Slice boundary = find_parameter(content_type, LIT("boundary"), arena);
    if (boundary.len == 0 || boundary.len > BOUNDARY_BYTES_MAX ||
        slice_find(boundary, '\r') < boundary.len)
        return s3_fault(S3_MalformedPOSTRequest, "The Content-Type has no valid boundary.");
    FormData *form = mem_zalloc(sizeof *form);
    buf_append_lit(&form->text, "\r\n--");
    buf_append(&form->text, boundary);
    form->arena = arena;
    form->delimiter = arena_copy(arena, buf_slice(&form->text));
    form->matched = 2; /* the first delimiter needs no CRLF */
    buf_clear(&form->text);
    *out_form = form;
    return S3_NO_FAULT;
}

void form_data_free(FormData *form) {
    if (!form)
        return;
    buf_done(&form->text);
    vec_done(&form->fields);
    mem_free(form);
}

static void take_header(FormData *form, Slice line) {
    Slice name;
    (void)slice_cut(&line, ':', &name);
    if (!slice_equal_ignoring_case(slice_trim(name), LIT("content-disposition")))
        return;
    form->name = find_parameter(line, LIT("name"), form->arena);
    form->filename = find_parameter(line, LIT("filename"), form->arena);
    char *letters = (char *)(uintptr_t)form->name.ptr;
    for (size_t i = 0; i < form->name.len; i++)
        letters[i] = ascii_lower(letters[i]);
}

/* ---- fields ---- */

static Slice take_text(FormData *form) {
    const Slice text = arena_copy(form->arena, buf_slice(&form->text));
    buf_clear(&form->text);
    return text;
}

static S3Fault add_field(FormData *form) {
    const ObjectPair field = {form->name, take_text(form)};
    for (size_t i = 0; slice_equal(field.name, LIT("key")) && i < form->fields.len; i++)
        if (slice_equal(form->fields.at[i].name, field.name))
            return s3_fault(S3_InvalidArgument, "A form may have only one key.");
    vec_push(&form->fields, field);
    return S3_NO_FAULT;
}

/* Old browsers send the whole path. */
static Slice without_folders(Slice path) {
    size_t start = path.len;
    while (start > 0 && path.ptr[start - 1] != '/' && path.ptr[start - 1] != '\\')
        start--;
    return slice_from_at(path, start);
}

/* Appends value to the text. False: the fields grow too long. */
static bool insert_filename(FormData *form, Slice filename, Slice value) {
    const Slice variable = LIT("${filename}");
    for (size_t at; (at = slice_find_slice(value, variable)) < value.len;) {
        form->inserted_bytes += filename.len;
        if (form->inserted_bytes > FORM_INSERTED_BYTES_MAX)
            return false;
        buf_append(&form->text, slice_first(value, at));
        buf_append(&form->text, filename);
        value = slice_from_at(value, at + variable.len);
    }
    buf_append(&form->text, value);
    return true;
}

/* Gives the field its final value, and removes its repetitions. Fails as insert_filename does. */
static bool finish_field(FormData *form, Slice filename, size_t index) {
    ObjectPair *fields = form->fields.at;
    size_t kept = index + 1;
    bool fits = insert_filename(form, filename, fields[index].value);
    for (size_t i = kept; i < form->fields.len && fits; i++) {
        if (slice_equal(fields[i].name, fields[index].name)) {
            buf_append_char(&form->text, ',');
            fits = insert_filename(form, filename, fields[i].value);
        } else {
            fields[kept++] = fields[i];
        }
    }
    form->fields.len = kept;
    fields[index].value = take_text(form);
    return fits;
}

static S3Fault one_file(void) {
    return s3_fault(S3_InvalidArgument, "A form needs exactly one field that is named file.");
}

static S3Fault begin_content(FormData *form) {
    if (form->name.len == 0)
        return s3_fault(S3_MalformedPOSTRequest, "A part of the form has no name.");
    if (!slice_equal(form->name, LIT("file"))) {
        form->stage = form->has_reached_file ? IN_SKIPPED : IN_FIELD;
        return S3_NO_FAULT;
    }
    if (form->has_reached_file)
        return one_file();
    const Slice filename = without_folders(form->filename);
    if (filename.len > FORM_FILENAME_BYTES_MAX)
        return s3_fault(S3_InvalidArgument, "The name of the file is too long.");
    for (size_t i = 0; i < form->fields.len; i++)
        if (!finish_field(form, filename, i))
            return s3_fault(S3_MaxPostPreDataLengthExceededError, NULL);
    form->stage = IN_FILE;
    return S3_NO_FAULT;
}

/* ---- the input ---- */

static Slice cut(Slice *from, size_t len) {
    const Slice first = slice_first(*from, len);
    *from = slice_from_at(*from, len);
    return first;
}

/* Cuts content off *from. True: the delimiter follows it, and is cut off too. */
static bool cut_content(FormData *form, Slice *from, Slice *out_content) {
    const Slice delimiter = form->delimiter;
    *out_content = (Slice){0};
    if (form->matched > 0) {
        const Slice missing = slice_from_at(delimiter, form->matched);
        if (!slice_starts_with(missing, slice_first(*from, missing.len))) {
            *out_content = slice_first(delimiter, form->matched);
            form->matched = 0;
            return false;
        }
        form->matched = (form->matched + cut(from, missing.len).len) % delimiter.len;
        return form->matched == 0;
    }
    const size_t at = slice_find_slice(*from, delimiter);
    if (at < from->len) {
        *out_content = slice_first(cut(from, at + delimiter.len), at);
        return true;
    }
    const size_t window = from->len < delimiter.len ? from->len : delimiter.len;
    const char *end = from->ptr + from->len, *last_cr = memrchr(end - window, '\r', window);
    if (last_cr && slice_starts_with(delimiter, slice_from(last_cr, (size_t)(end - last_cr))))
        form->matched = (size_t)(end - last_cr);
    *out_content = slice_first(*from, from->len - form->matched);
    (void)cut(from, from->len);
    return false;
}

static S3Fault take_content(FormData *form, Slice *from, Slice *out_file) {
    const Stage stage = form->stage;
    Slice content;
    if (cut_content(form, from, &content))
        form->stage = AFTER_DELIMITER;
    if (stage == IN_FILE)
        *out_file = content;
    if (stage != IN_FIELD)
        return S3_NO_FAULT;
    buf_append(&form->text, content);
    return form->stage == AFTER_DELIMITER ? add_field(form) : S3_NO_FAULT;
}

static S3Fault take_line(FormData *form, Slice *from) {
    buf_append(&form->text, cut(from, slice_find(*from, '\n') + 1));
    const Slice text = buf_slice(&form->text), line = slice_trim(text);
    if (form->stage == AFTER_DELIMITER && slice_starts_with(text, LIT("--"))) {
        form->stage = AFTER_END;
        return S3_NO_FAULT;
    }
    if (!slice_ends_with(text, LIT("\n")))
        return S3_NO_FAULT;
    buf_clear(&form->text);
    if (form->stage == AFTER_DELIMITER) {
        form->stage = IN_HEADERS;
        form->name = form->filename = (Slice){0};
        return line.len ? malformed() : S3_NO_FAULT;
    }
    if (line.len == 0)
        return begin_content(form);
    take_header(form, line);
    return S3_NO_FAULT;
}

static S3Fault parse_beside_file(FormData *form, Slice *from, Slice *out_file) {
    const size_t max =
        form->has_reached_file ? FORM_BYTES_AFTER_FILE_MAX : FORM_BYTES_BEFORE_FILE_MAX;
    if (form->bytes_beside_file == max)
        return form->has_reached_file ? s3_fault(S3_MaxMessageLengthExceeded,
                                                 "The fields behind the file are too long.")
                                      : s3_fault(S3_MaxPostPreDataLengthExceededError, NULL);
    Slice allowed = slice_first(*from, max - form->bytes_beside_file);
    const size_t len = allowed.len;
    S3Fault fault = S3_NO_FAULT;
    if (form->stage == AFTER_END)
        allowed.len = 0;
    else if (form->stage == AFTER_DELIMITER || form->stage == IN_HEADERS)
        fault = take_line(form, &allowed);
    else
        fault = take_content(form, &allowed, out_file);
    form->bytes_beside_file += cut(from, len - allowed.len).len;
    if (form->stage == IN_FILE) {
        form->has_reached_file = true;
        form->bytes_beside_file = 0;
    }
    return fault;
}

S3Fault form_data_parse(FormData *form, Slice *from, Slice *out_file) {
    *out_file = (Slice){0};
    if (from->len == 0)
        return S3_NO_FAULT;
    return form->stage == IN_FILE ? take_content(form, from, out_file)
                                  : parse_beside_file(form, from, out_file);
}

S3Fault form_data_end(const FormData *form) {
    if (form->stage != AFTER_END)
        return s3_fault(S3_MalformedPOSTRequest, "The form ends before its last boundary.");
    return form->has_reached_file ? S3_NO_FAULT : one_file();
}

bool form_data_has_reached_file(const FormData *form) {
    return form->has_reached_file;
}

ObjectPairs form_data_fields(const FormData *form) {
    return (ObjectPairs){form->fields.at, form->fields.len};
}
