/* The commands that take a string as bits. Bit 0 is the highest one of the first byte, and all bits
 * behind the string's end are 0. */
#include "base/bits.h"

#include <stdckdint.h>

#include "base/arith.h"
#include "redis/commands/arguments.h"
#include "redis/commands/values.h"

enum { COUNTED_BYTES_PER_MICROSECOND = 4096 };
/* Redis takes the offsets of a string of 512 MiB. */
static const int64_t BIT_OFFSET_MAX = UINT32_MAX;

/* It holds the sum of any two numbers of 64 bits. */
__extension__ typedef __int128 Wide;

static uint64_t read_bits(Slice string, uint64_t offset, unsigned width) {
    uint64_t bits = 0;

    for (uint64_t at = offset; at < offset + width; at++) {
        const unsigned byte = at / 8 < string.len ? (unsigned char)string.ptr[at / 8] : 0;
        bits = bits << 1 | (byte >> (7 - at % 8) & 1);
    }
    return bits;
}

static void write_bits(Buf *string, uint64_t offset, unsigned width, uint64_t bits) {
    unsigned char *bytes = (unsigned char *)string->ptr;

    for (uint64_t at = offset + width; at-- > offset; bits >>= 1) {
        const unsigned mask = 0x80u >> at % 8;
        bytes[at / 8] = (unsigned char)(bits & 1 ? bytes[at / 8] | mask : bytes[at / 8] & ~mask);
    }
}

/* With a width, "#2" is the offset of the third field of that width. */
static bool argument_offset(Unit *unit, Slice text, unsigned width, uint64_t *out_offset) {
    const bool counts_fields = width && slice_starts_with(text, LIT("#"));
    int64_t offset;

    if (!integer_parse(slice_from_at(text, counts_fields), &offset) ||
        (counts_fields && ckd_mul(&offset, offset, width)) || offset < 0 ||
        offset > BIT_OFFSET_MAX) {
        reply_error(unit, "ERR bit offset is not an integer or out of range");
        return false;
    }
    *out_offset = (uint64_t)offset;
    return true;
}

/* A command that changes no bit writes nothing, so it fails no WATCH. This frees the string. */
static void store_if_changed(Unit *unit, Slice key, const Value *old, Buf *string) {
    if (!slice_equal(old->bytes, buf_slice(string)))
        string_replace(unit, key, old, buf_slice(string));
    buf_done(string);
}

void command_getbit(Unit *unit, RedisArgs args) {
    uint64_t offset;
    Value value;

    if (argument_offset(unit, args.at[2], 0, &offset) &&
        string_get(unit, args.at[1], &value) != FOUND_WRONG_TYPE)
        resp_write_integer(unit_out(unit), (int64_t)read_bits(value.bytes, offset, 1));
}

void command_setbit(Unit *unit, RedisArgs args) {
    uint64_t offset;
    int64_t bit;
    Value old;
    Buf string = {0};

    if (!argument_offset(unit, args.at[2], 0, &offset))
        return;
    if (!integer_parse(args.at[3], &bit) || (bit != 0 && bit != 1)) {
        reply_error(unit, "ERR bit is not an integer or out of range");
        return;
    }
    if (string_get(unit, args.at[1], &old) == FOUND_WRONG_TYPE ||
        !string_copy_padded(unit, old.bytes, offset / 8 + 1, &string))
        return;
    resp_write_integer(unit_out(unit), (int64_t)read_bits(old.bytes, offset, 1));
    write_bits(&string, offset, 1, (uint64_t)bit);
    store_if_changed(unit, args.at[1], &old, &string);
}

static uint64_t count_ones(Slice string, Range bits) {
    const size_t head = least(-bits.first % 8, bits.end - bits.first);
    uint64_t count = bits_count(read_bits(string, bits.first, (unsigned)head));
    size_t at = bits.first + head;

    for (uint64_t word; at + 64 <= bits.end; at += 64) {
        memcpy(&word, string.ptr + at / 8, sizeof word);
        count += bits_count(word);
    }
    return count + bits_count(read_bits(string, at, (unsigned)(bits.end - at)));
}

void command_bitcount(Unit *unit, RedisArgs args) {
    const bool is_in_bits = args.len == 5 && argument_is(args.at[4], "bit");
    int64_t start = 0, last = INT64_MAX;
    Value value;

    if (args.len > 2 && args.len <= 5 && !argument_integer(unit, args.at[2], &start))
        return;
    if (args.len > 5 || (args.len == 5 && !is_in_bits && !argument_is(args.at[4], "byte"))) {
        reply_syntax_error(unit);
        return;
    }
    if ((args.len > 3 && !argument_integer(unit, args.at[3], &last)) ||
        string_get(unit, args.at[1], &value) == FOUND_WRONG_TYPE)
        return;
    Range range = string_range(start, last, value.bytes.len * (is_in_bits ? 8 : 1));
    if (!is_in_bits)
        range = (Range){range.first * 8, range.end * 8};
    resp_write_integer(unit_out(unit), (int64_t)count_ones(value.bytes, range));
    unit_count_work(unit, (range.end - range.first) / 8 / COUNTED_BYTES_PER_MICROSECOND);
}

typedef enum FieldAction { FIELD_GET, FIELD_SET, FIELD_INCRBY, FIELD_OVERFLOW } FieldAction;
typedef enum Overflow { OVERFLOW_WRAP, OVERFLOW_SAT, OVERFLOW_FAIL } Overflow;

/* It is one subcommand of BITFIELD. The next one inherits its overflow. */
typedef struct Field {
    FieldAction action;
    Overflow overflow;
    bool is_signed;
    unsigned width;
    uint64_t offset;
    int64_t operand;
} Field;

static bool parse_overflow(Unit *unit, Slice text, Field *field) {
    field->action = FIELD_OVERFLOW;
    if (argument_is(text, "wrap")) {
        field->overflow = OVERFLOW_WRAP;
    } else if (argument_is(text, "sat")) {
        field->overflow = OVERFLOW_SAT;
    } else if (argument_is(text, "fail")) {
        field->overflow = OVERFLOW_FAIL;
    } else {
        reply_error(unit, "ERR Invalid OVERFLOW type specified");
        return false;
    }
    return true;
}

static bool parse_field_type(Unit *unit, Slice text, Field *field) {
    int64_t width;

    field->is_signed = slice_starts_with(text, LIT("i"));
    if (!(field->is_signed || slice_starts_with(text, LIT("u"))) ||
        !integer_parse(slice_from_at(text, 1), &width) || width < 1 ||
        width > (field->is_signed ? 64 : 63)) {
        reply_error(unit, "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is "
                          "not supported but i64 is.");
        return false;
    }
    field->width = (unsigned)width;
    return true;
}

/* This moves *at behind one subcommand. False means that an error is the reply. */
static bool parse_field(Unit *unit, RedisArgs args, size_t *at, Field *field) {
    const Slice *words = args.at + *at;
    const size_t left = args.len - *at;

    if (left >= 2 && argument_is(words[0], "overflow")) {
        *at += 2;
        return parse_overflow(unit, words[1], field);
    }
    if (left >= 3 && argument_is(words[0], "get")) {
        field->action = FIELD_GET;
    } else if (left >= 4 && argument_is(words[0], "set")) {
        field->action = FIELD_SET;
    } else if (left >= 4 && argument_is(words[0], "incrby")) {
        field->action = FIELD_INCRBY;
    } else {
        reply_syntax_error(unit);
        return false;
    }
    *at += field->action == FIELD_GET ? 3 : 4;
    return parse_field_type(unit, words[1], field) &&
           argument_offset(unit, words[2], field->width, &field->offset) &&
           (field->action == FIELD_GET || argument_integer(unit, words[3], &field->operand));
}

static Wide field_highest(const Field *field) {
    return ((Wide)1 << (field->width - field->is_signed)) - 1;
}

static int64_t field_read(const Field *field, Slice string) {
    const Wide bits = read_bits(string, field->offset, field->width);
    return (int64_t)(bits > field_highest(field) ? bits - ((Wide)1 << field->width) : bits);
}

static void field_change(Unit *unit, const Field *field, Buf *string) {
    const int64_t old = field_read(field, buf_slice(string));
    const Wide highest = field_highest(field), lowest = field->is_signed ? -highest - 1 : 0;
    Wide wanted = field->operand;

    if (field->action == FIELD_INCRBY)
        wanted += old;
    else if (!field->is_signed)
        wanted = (uint64_t)field->operand; /* For Redis, a negative number is then too large. */
    if (wanted < lowest || wanted > highest) {
        if (field->overflow == OVERFLOW_FAIL) {
            resp_write_null(unit_out(unit));
            return;
        }
        if (field->overflow == OVERFLOW_SAT)
            wanted = wanted < lowest ? lowest : highest;
    }
    write_bits(string, field->offset, field->width, (uint64_t)wanted);
    resp_write_integer(unit_out(unit),
                       field->action == FIELD_SET ? old : field_read(field, buf_slice(string)));
}

/* The subcommands are valid. They work on a copy, as a borrowed value does not outlast a turn. */
static void run_fields(Unit *unit, RedisArgs args, Buf *string) {
    Field field = {0};

    for (size_t at = 2; at < args.len && !unit_has_failed(unit);) {
        (void)parse_field(unit, args, &at, &field);
        if (field.action == FIELD_GET)
            resp_write_integer(unit_out(unit), field_read(&field, buf_slice(string)));
        else if (field.action != FIELD_OVERFLOW)
            field_change(unit, &field, string);
        unit_count_work(unit, 1);
    }
}

static void bitfield(Unit *unit, RedisArgs args, bool may_write) {
    uint64_t written_bytes = 0;
    size_t replies = 0;
    Field field = {0};
    Buf string = {0};
    Value old;

    for (size_t at = 2; at < args.len && !unit_has_failed(unit); unit_count_work(unit, 1)) {
        if (!parse_field(unit, args, &at, &field))
            return;
        replies += field.action != FIELD_OVERFLOW;
        if (field.action == FIELD_SET || field.action == FIELD_INCRBY)
            written_bytes = most(written_bytes, (field.offset + field.width + 7) / 8);
    }
    if (written_bytes && !may_write) {
        reply_error(unit, "ERR BITFIELD_RO only supports the GET subcommand");
        return;
    }
    if (string_get(unit, args.at[1], &old) == FOUND_WRONG_TYPE)
        return;
    if (!written_bytes)
        buf_append(&string, old.bytes);
    else if (!string_copy_padded(unit, old.bytes, written_bytes, &string))
        return;
    resp_write_array(unit_out(unit), replies);
    run_fields(unit, args, &string);
    if (written_bytes && string_get(unit, args.at[1], &old) != FOUND_WRONG_TYPE)
        store_if_changed(unit, args.at[1], &old, &string);
    else
        buf_done(&string);
}

void command_bitfield(Unit *unit, RedisArgs args) {
    bitfield(unit, args, true);
}

void command_bitfield_ro(Unit *unit, RedisArgs args) {
    bitfield(unit, args, false);
}
