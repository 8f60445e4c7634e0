#include "base/near_name.h"

#include "base/arith.h"

#include <string.h>

enum { NAME_BYTES_MAX = 48 };

/* Lower case, without separators. */
static size_t plain_form(Slice name, char out[NAME_BYTES_MAX]) {
    size_t len = 0;
    for (size_t i = 0; i < name.len && len < NAME_BYTES_MAX; i++)
        if (name.ptr[i] != '_' && name.ptr[i] != '-')
            out[len++] =
                name.ptr[i] >= 'A' && name.ptr[i] <= 'Z' ? (char)(name.ptr[i] | 0x20) : name.ptr[i];
    return len;
}

/* Letters to add, drop, change or swap with their neighbour. */
static unsigned distance_of(Slice a, Slice b) {
    char x[NAME_BYTES_MAX], y[NAME_BYTES_MAX];
    size_t x_len = plain_form(a, x), y_len = plain_form(b, y);
    unsigned rows[3][NAME_BYTES_MAX + 1];
    unsigned *before = rows[0], *last = rows[1], *now = rows[2];

    for (unsigned j = 0; j <= y_len; j++)
        last[j] = j;
    for (unsigned i = 1; i <= x_len; i++) {
        now[0] = i;
        for (unsigned j = 1; j <= y_len; j++) {
            unsigned changed = last[j - 1] + (x[i - 1] != y[j - 1]);
            now[j] = (unsigned)least(changed, least(last[j], now[j - 1]) + 1);
            if (i > 1 && j > 1 && x[i - 1] == y[j - 2] && x[i - 2] == y[j - 1])
                now[j] = (unsigned)least(now[j], before[j - 2] + 1);
        }
        unsigned *free_row = before;
        before = last;
        last = now;
        now = free_row;
    }
    return last[y_len];
}

void near_name_try(NearName *near, Slice name) {
    unsigned distance = distance_of(near->typed, name);
    bool is_near = distance * 3 <= near->typed.len && name.len > 1;

    if (is_near && (near->best.len == 0 || distance < near->distance)) {
        near->best = name;
        near->distance = distance;
    }
}

static bool is_separator(char c) {
    return c == '_' || c == '-';
}

/* word ends at a blank or a zero. */
static bool is_word(Slice typed, const char *word) {
    for (size_t at = 0;; at++, word++) {
        while (at < typed.len && is_separator(typed.ptr[at]))
            at++;
        while (is_separator(*word))
            word++;
        if (*word == '*' || *word == ' ' || !*word)
            return *word == '*' || at == typed.len;
        if (at == typed.len || (typed.ptr[at] | 0x20) != (*word | 0x20))
            return false;
    }
}

bool near_name_is_among(Slice typed, const char *words) {
    while (*words) {
        if (is_word(typed, words))
            return true;
        const char *blank = strchr(words, ' ');
        words = blank ? blank + 1 : "";
    }
    return false;
}

void near_name_write(const NearName *near, const char *prefix, Buf *out) {
    if (near->best.len > 0)
        buf_printf(out, ", did you mean \"%s%.*s\"?", prefix, SLICE_ARG(near->best));
}
