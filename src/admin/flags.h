/* The command line of a client command. */
#pragma once

#include "admin/side.h"
#include "base/vec.h"

typedef VEC(const char *) FlagValues;

typedef struct Flag {
    const char *name, **value; /* "" for a switch that is given */
    bool is_switch;
    FlagValues *values; /* instead of value, for a flag that may be repeated */
} Flag;

/* Returns the index of the first word that is no flag, or -1 after a complaint on stderr. */
int flags_read(const Flag *flags, int count, int argc, char **argv);
/* text NULL: *out stays. */
bool flag_number(const char *text, uint64_t least, uint64_t most, json_int_t *out);

enum { REPLICAS_MAX = 5 };
