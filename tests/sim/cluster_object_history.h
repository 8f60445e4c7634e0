/* What clients have asked of one key and what they were told, and whether that is linearizable. It
 * knows nothing of the server. Values are numbers. Each put has one of its own. */
#pragma once

#include <stdint.h>

enum { HISTORY_OPS_MAX = 128, NO_OBJECT = 0 };

#define NEVER_ANSWERED UINT64_MAX

/* What the key must hold at the moment of an operation. */
typedef enum Need {
    NEEDS_NOTHING,
    NEEDS_VALUE,       /* which may be NO_OBJECT */
    NEEDS_OTHER,       /* anything but that */
    NEEDS_OTHER_OBJECT /* neither that nor NO_OBJECT */
} Need;

typedef enum Effect {
    WRITES_NOTHING,
    WRITES,
    MAY_WRITE_IN_TIME, /* before its end, or never */
} Effect;

typedef struct HistoryOp {
    uint64_t begin, end; /* by history_now */
    Need need;
    unsigned needed;
    Effect effect;
    unsigned written;
    bool adds;        /* It writes the key's value plus 1 instead. */
    unsigned request; /* its number, for messages */
    /* That operation of the same key comes first. It is NULL unless both were answered. */
    const struct HistoryOp *follows;
} HistoryOp;

typedef struct History {
    HistoryOp ops[HISTORY_OPS_MAX];
    unsigned len;
} History;

/* Higher with each call. */
uint64_t history_now(void);
/* NULL: it is linearizable, from NO_OBJECT on. Else the first answer that no order explains. */
const HistoryOp *history_find_violation(const History *history);
