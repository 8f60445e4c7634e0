/* "compression" of connections to other servers, in each of its forms. */
#include "compression/compression.h"
#include "config/directive.h"
#include "proto/timefmt.h"

static const Slice MODE_NAMES[] = {
    [COMPRESSION_S2_AUTO] = LIT("s2_auto|auto"),
    [COMPRESSION_UNSUPPORTED] = LIT("not_supported|not supported"),
    [COMPRESSION_OFF] = LIT("off|disabled|disable|false"),
    [COMPRESSION_ACCEPT] = LIT("accept"),
    [COMPRESSION_S2_UNCOMPRESSED] = LIT("s2_uncompressed|uncompressed"),
    [COMPRESSION_S2_FAST] = LIT("s2_fast|fast"),
    [COMPRESSION_S2_BETTER] = LIT("s2_better|better"),
    [COMPRESSION_S2_BEST] = LIT("s2_best|best"),
};

/* Where the option goes, and which mode "on" means there. */
typedef struct Reading {
    Compression *compression;
    CompressionMode when_on;
} Reading;

static bool is_among(Slice text, Slice names) {
    for (Slice name; slice_cut(&names, '|', &name);)
        if (slice_equal_ignoring_case(text, name))
            return true;
    return false;
}

static void read_mode(OptionsReader *reader, const ConfValue *value, void *target) {
    const Reading *reading = target;
    Slice text;
    if (value->type == CONF_BOOL)
        text = value->flag ? LIT("on") : LIT("off");
    else if (!reader_text(reader, value, &text))
        return;
    if (text.len == 0)
        return;
    if (is_among(text, LIT("on|enabled|enable|true"))) {
        reading->compression->mode = reading->when_on;
        return;
    }
    for (size_t i = 0; i < sizeof MODE_NAMES / sizeof MODE_NAMES[0]; i++)
        if (is_among(text, MODE_NAMES[i])) {
            reading->compression->mode = (CompressionMode)i;
            return;
        }
    reader_fail(reader, value, "unknown compression mode \"%.*s\"", SLICE_ARG(text));
}

static void read_thresholds(OptionsReader *reader, const ConfValue *value, void *target) {
    Compression *compression = ((Reading *)target)->compression;
    int64_t ns = 0, longest_ns = 0;
    size_t level = 0;
    if (!reader_want(reader, value, CONF_ARRAY))
        return;
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next, level++) {
        if (one->type != CONF_STRING || duration_parse(one->text, &ns) != OK) {
            reader_fail(reader, one, "\"%.*s\" wants durations such as \"10ms\"",
                        SLICE_ARG(value->key));
        } else if (ns > 0 && ns < longest_ns) {
            reader_fail(reader, one, "RTT threshold values should be in ascending order");
        } else if (ns > 0 && level >= COMPRESSION_S2_LEVELS) {
            reader_fail(reader, one, "compression should have no more than 4 RTT thresholds");
        } else if (ns > 0) {
            compression->thresholds_ns[level] = longest_ns = ns;
            compression->threshold_count = level + 1;
        }
    }
}

static const Directive rows[] = {
    {"mode", DIRECTIVE_WHAT_HANDLER_SAYS, 0, 0, 0, read_mode, NULL, 0},
    {"rtt_thresholds|thresholds|rtts|rtt", DIRECTIVE_WHAT_HANDLER_SAYS, 0, 0, 0, read_thresholds,
     NULL, 0},
};

static void read_compression(OptionsReader *reader, const ConfValue *value, Reading reading) {
    reading.compression->is_configured = true;
    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(rows), value, &reading);
    else if (value->type == CONF_BOOL || value->type == CONF_STRING)
        read_mode(reader, value, &reading);
    else
        reader_fail(reader, value,
                    "field \"compression\" should be a boolean or a structure, got %s",
                    conf_type_name(value->type));
}

void read_leaf_compression(OptionsReader *reader, const ConfValue *value, void *target) {
    read_compression(reader, value, (Reading){target, COMPRESSION_S2_AUTO});
}

void read_cluster_compression(OptionsReader *reader, const ConfValue *value, void *target) {
    ((Compression *)target)->mode = COMPRESSION_ACCEPT;
    read_compression(reader, value, (Reading){target, COMPRESSION_S2_FAST});
}
