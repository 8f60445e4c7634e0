/* Notes values that are probably not what their writer saw on the screen. They stay as they are.
 * Refuses those that a newer nats-server would expand. */
#include <string.h>

#include "base/ascii.h"
#include "base/utf8.h"
#include "config/directive.h"

static bool has_any(Slice text, const char *const *parts, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (slice_find_slice(text, slice_of_text(parts[i])) < text.len)
            return true;
    return false;
}

static bool begins_with_typographic_quote(Slice text) {
    return slice_starts_with(text, LIT("\xE2\x80\x9C")) || /* U+201C, U+201D, U+201E, U+2018 */
           slice_starts_with(text, LIT("\xE2\x80\x9D")) ||
           slice_starts_with(text, LIT("\xE2\x80\x9E")) ||
           slice_starts_with(text, LIT("\xE2\x80\x98"));
}

static const char *oddity_of(Slice text) {
    static const char *const blanks[] = {"\xC2\xA0",     "\xE2\x80\x87", "\xE2\x80\x8B",
                                         "\xE2\x80\xAF", "\xE3\x80\x80", "\xEF\xBB\xBF"};
    if (!utf8_is_valid(text))
        return "holds bytes that are no UTF-8: save the file as UTF-8, if it is in Windows-1252 or "
               "Latin-1";
    if (begins_with_typographic_quote(text))
        return "begins with a typographic quote, which is part of the value: write \" or '";
    if (has_any(text, blanks, sizeof blanks / sizeof blanks[0]))
        return "holds a blank that is no plain space, such as a no-break space";
    return NULL;
}

/* $NAME, ${...} or $(...). A bcrypt hash has a digit in second place. */
static bool looks_like_variable(Slice text) {
    if ((slice_starts_with(text, LIT("${")) && slice_ends_with(text, LIT("}"))) ||
        (slice_starts_with(text, LIT("$(")) && slice_ends_with(text, LIT(")"))))
        return true;
    for (size_t i = 1; i < text.len; i++) {
        const char c = ascii_lower(text.ptr[i]);
        if (!(c >= 'a' && c <= 'z') && c != '_' && !(i > 1 && c >= '0' && c <= '9'))
            return false;
    }
    return text.len > 1 && text.ptr[0] == '$';
}

/* All of text, or the password or token of a URL; empty: it has none. */
static Slice secret_in(Slice key, Slice text) {
    static const char *const names[] = {
        "password",       "pass",    "token",     "secret",
        "encryption_key", "key",     "ek",        "prev_encryption_key",
        "prev_key",       "prev_ek", "secret_key"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (slice_equal_ignoring_case(key, slice_of_text(names[i])))
            return text;
    const Slice rest = slice_from_at(text, slice_find_slice(text, LIT("://")) + LIT("://").len);
    const Slice login = slice_first(rest, slice_find(rest, '@'));
    const size_t colon = slice_find(login, ':');
    if (login.len == rest.len)
        return (Slice){0};
    return colon < login.len ? slice_from_at(login, colon + 1) : login;
}

static void begin_note(Buf *out, const ConfValue *value, Slice key) {
    buf_printf(out, "%.*s:%u:%u: \"%.*s\" ", SLICE_ARG(value->file), value->line, value->column,
               SLICE_ARG(key));
}

static void note_value(Buf *out, const ConfValue *value, Slice key) {
    const char *oddity = value->type == CONF_STRING ? oddity_of(value->text) : NULL;
    const ConfValue *replaced = value->replaced;
    if (oddity != NULL) {
        begin_note(out, value, key);
        buf_printf(out, "%s\n", oddity);
    }
    if (value->type == CONF_STRING && value->text.len == 0 && value->variable != NULL &&
        value->variable->is_environment) {
        begin_note(out, value, key);
        buf_printf(out, "is empty, since variable '%.*s' is\n", SLICE_ARG(value->variable->name));
    }
    if (value->type == CONF_STRING && looks_like_variable(secret_in(key, value->text))) {
        begin_note(out, value, key);
        buf_append_lit(out,
                       "has a secret that looks like a variable, but is used as it is written: a "
                       "variable is $NAME without quotes, and is the whole value\n");
    }
    if (replaced != NULL) {
        begin_note(out, value, key);
        buf_printf(out, "replaces the one at %.*s:%u:%u: blocks and lists are not merged\n",
                   SLICE_ARG(replaced->file), replaced->line, replaced->column);
    }
}

void options_note_odd_texts(Options *options, const ConfValue *parent) {
    for (const ConfValue *value = parent->list.first; value != NULL; value = value->next) {
        note_value(&options->oddities, value, value->key.len > 0 ? value->key : parent->key);
        if (value->type == CONF_ARRAY || value->type == CONF_MAP)
            options_note_odd_texts(options, value);
    }
}

static bool has_account_function(Slice text) {
    const Slice name = LIT("account-hash");
    while (text.len) {
        text = slice_trim(slice_from_at(text, slice_find_slice(text, LIT("{{")) + strlen("{{")));
        if (slice_equal_ignoring_case(slice_first(text, name.len), name))
            return true;
    }
    return false;
}

void reader_refuse_account_functions(OptionsReader *reader, const ConfValue *parent) {
    for (const ConfValue *value = parent->list.first; value != NULL; value = value->next) {
        if (has_account_function(value->key) ||
            (value->type == CONF_STRING && has_account_function(value->text)))
            reader_fail(reader, value, "the function \"account-hash\" is not supported yet");
        if (value->type == CONF_ARRAY || value->type == CONF_MAP)
            reader_refuse_account_functions(reader, value);
    }
}
