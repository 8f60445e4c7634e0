/* Notes values that are probably not what their writer saw on the screen. They stay as they are. */
#include <string.h>

#include "base/utf8.h"
#include "server/config/directive.h"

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
