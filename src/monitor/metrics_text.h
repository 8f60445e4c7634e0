/* Text of metrics, as Prometheus reads it (exposition format 0.0.4): families, each with its
 * samples behind it. Codec only. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

typedef enum MetricType {
    METRIC_GAUGE,
    METRIC_COUNTER,
    METRIC_HISTOGRAM,
    METRIC_UNTYPED
} MetricType;

/* # HELP and # TYPE. */
void metric_family(Buf *out, const char *name, MetricType type, const char *help);

/* name="value", escaped, with a comma when labels has some already. Nothing when value is empty:
 * that is the same to whoever reads it. NUL and bytes that are not UTF-8 become text such as
 * "\xff": Prometheus drops a whole page for one bad label, and names must stay distinct. */
void metric_label(Buf *labels, const char *name, Slice value);

/* One line; labels may be empty. */
void metric_u64(Buf *out, const char *name, Slice labels, uint64_t value);
void metric_i64(Buf *out, const char *name, Slice labels, int64_t value);
void metric_double(Buf *out, const char *name, Slice labels, double value);

/* Another first part for the names of families that begin with one of those: "gnatsd_varz_cpu" ->
 * "nats_varz_cpu". text: whole lines. */
void metrics_rename(Buf *out, Slice text, const Slice *prefixes, size_t count, Slice prefix);

/* A family of one sample. */
void metric_one(Buf *out, const char *name, MetricType type, const char *help, Slice labels,
                uint64_t value);
