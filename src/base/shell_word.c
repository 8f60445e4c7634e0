#include "base/shell_word.h"

#include <ctype.h>
#include <string.h>

void shell_word_write(Buf *out, Slice word) {
    bool is_plain = true;

    for (size_t i = 0; i < word.len; i++)
        is_plain &= isalnum((unsigned char)word.ptr[i]) || memchr("-_.", word.ptr[i], 3);
    if (is_plain) {
        buf_append(out, word);
        return;
    }
    buf_append_char(out, '\'');
    for (size_t i = 0; i < word.len; i++)
        buf_append(out, word.ptr[i] == '\'' ? LIT("'\\''") : slice_from(word.ptr + i, 1));
    buf_append_char(out, '\'');
}
