/* "compression" of connections to other servers, in each of its forms. */
#include "leafnode/leaf_compression.h"
#include "proto/timefmt.h"
#include "server/config/directive.h"

static const Slice MODE_NAMES[] = {
    [LEAF_S2_AUTO] = LIT("s2_auto|auto|on|enabled|enable|true|"),
    [LEAF_COMPRESSION_UNSUPPORTED] = LIT("not_supported|not supported"),
    [LEAF_COMPRESSION_OFF] = LIT("off|disabled|disable|false"),
    [LEAF_COMPRESSION_ACCEPT] = LIT("accept"),
    [LEAF_S2_UNCOMPRESSED] = LIT("s2_uncompressed|uncompressed"),
    [LEAF_S2_FAST] = LIT("s2_fast|fast"),
    [LEAF_S2_BETTER] = LIT("s2_better|better"),
    [LEAF_S2_BEST] = LIT("s2_best|best"),
};

static void read_mode(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafCompression *compression = target;
    Slice text, name;
    if (value->type == CONF_BOOL)
        text = value->flag ? LIT("on") : LIT("off");
    else if (!reader_text(reader, value, &text))
        return;
    for (size_t i = 0; i < sizeof MODE_NAMES / sizeof MODE_NAMES[0]; i++)
        for (Slice names = MODE_NAMES[i]; slice_cut(&names, '|', &name);)
            if (slice_equal_ignoring_case(text, name)) {
                compression->mode = (LeafCompressionMode)i;
                return;
            }
    reader_fail(reader, value, "unknown compression mode \"%.*s\"", SLICE_ARG(text));
}

static void read_thresholds(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafCompression *compression = target;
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
        } else if (ns > 0 && level >= LEAF_S2_LEVELS) {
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

void read_leaf_compression(OptionsReader *reader, const ConfValue *value, void *target) {
    ((LeafCompression *)target)->is_configured = true;
    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(rows), value, target);
    else if (value->type == CONF_BOOL || value->type == CONF_STRING)
        read_mode(reader, value, target);
    else
        reader_fail(reader, value,
                    "field \"compression\" should be a boolean or a structure, got %s",
                    conf_type_name(value->type));
}

/* The links of a cluster are not compressed: the log says that the option is ignored. */
void read_cluster_compression(OptionsReader *reader, const ConfValue *value, void *target) {
    LeafCompression wanted = {0};
    read_leaf_compression(reader, value, &wanted);
    if (leaf_compression_is_on(wanted.mode))
        vec_push(&reader->options->ignored, LIT("compression of routes"));
}
