#include "proto/redis/script_frame.h"

#include "base/arena.h"
#include "proto/redis/resp_parse.h"

bool script_call_parse(Slice body, Arena *arena, bool *out_is_resp3, RedisArgs *out_args) {
    Slice rest = slice_from_at(body, 1), arg;
    size_t count = 0;

    while (count < SCRIPT_CALL_ARGS_MAX && script_cut_arg(&rest, &arg))
        count++;
    if (count == 0 || rest.len)
        return false;
    Slice *args = arena_alloc(arena, count * sizeof *args);
    rest = slice_from_at(body, 1);
    for (size_t i = 0; i < count; i++)
        (void)script_cut_arg(&rest, &args[i]);
    *out_is_resp3 = body.ptr[0] != 0;
    *out_args = (RedisArgs){args, count};
    return true;
}

static bool cut_line_end(Slice *from, size_t at) {
    if (!slice_starts_with(slice_from_at(*from, at), LIT("\r\n")))
        return false;
    *from = slice_from_at(*from, at + 2);
    return true;
}

static bool check_sized(ReplyCheck *check, char type, Slice line) {
    int64_t size;

    if (!resp_parse_integer(line, &size))
        return false;
    if (size == -1)
        return type == '$' && !check->is_resp3;
    if (size < 0 || (uint64_t)size > check->rest.len)
        return false;
    if (type == '$' || type == '=')
        return cut_line_end(&check->rest, (size_t)size);
    check->left += (uint64_t)size * (type == '%' ? 2 : 1);
    return true;
}

bool reply_check_next(ReplyCheck *check) {
    const Slice first = slice_first(check->rest, slice_find(check->rest, '\r'));
    const Slice line = slice_from_at(first, 1);
    int64_t number;

    if (!first.len || slice_find(first, '\n') < first.len || !cut_line_end(&check->rest, first.len))
        return false;
    check->left--;
    switch (first.ptr[0]) {
    case '+':
    case '-':
        return true;
    case ':':
        return resp_parse_integer(line, &number);
    case '$':
    case '*':
        return check_sized(check, first.ptr[0], line);
    case '=':
    case '%':
    case '~':
        return check->is_resp3 && check_sized(check, first.ptr[0], line);
    case '_':
        return check->is_resp3 && !line.len;
    case '#':
        return check->is_resp3 && (slice_equal(line, LIT("t")) || slice_equal(line, LIT("f")));
    case ',':
    case '(':
        return check->is_resp3;
    default:
        return false;
    }
}
