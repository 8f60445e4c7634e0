#include "admin/flags.h"

#include <getopt.h>

#include "base/mem.h"

int flags_read(const Flag *flags, int count, int argc, char **argv) {
    struct option *table = mem_zalloc(((size_t)count + 1) * sizeof *table);
    int at;

    for (int i = 0; i < count; i++)
        table[i] = (struct option){flags[i].name,
                                   flags[i].is_switch ? no_argument : required_argument, NULL, i};
    while ((at = getopt_long_only(argc, argv, "", table, NULL)) != -1 && at < count) {
        if (flags[at].values)
            vec_push(flags[at].values, optarg);
        else
            *flags[at].value = flags[at].is_switch ? "" : optarg;
    }
    mem_free(table);
    return at == -1 ? optind : -1;
}

bool flag_number(const char *text, uint64_t least, uint64_t most, json_int_t *out) {
    uint64_t value;

    if (!text)
        return true;
    if (slice_parse_u64(slice_of_text(text), &value) != OK || value < least || value > most)
        return false;
    *out = (json_int_t)value;
    return true;
}
