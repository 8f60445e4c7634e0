/* Clocks, latency histograms, the servers' use of CPU and memory, and the line of results. */
#pragma once

#include <stdint.h>

typedef struct {
    uint64_t b[64 * 64]; /* log-linear buckets of nanoseconds */
    uint64_t n, max;
} Histogram;

typedef struct {
    double t, cpu, own; /* seconds: the clock, CPU of the servers, CPU of the generator */
    uint64_t ut, st, rchar, wchar, syscr, syscw, rb, wb, rss, hwm; /* sums from /proc */
} Usage;

extern uint64_t error_count;
extern char first_error[256];
extern Histogram latencies;
extern Histogram round_latencies;
extern Usage usage_before;
extern Usage usage_after;

uint64_t now_ns(void);
double now_s(void);
uint64_t next_random(void);
/* Counts a failed check; the run continues. */
void fail(const char *f, ...);
[[noreturn]] void die(const char *f, ...);
/* Appends JSON members, each with a leading comma, to the result. */
void add_result(const char *f, ...);
void histogram_add(Histogram *h, uint64_t v);
/* In microseconds. */
double quantile_us(Histogram *h, double q);
void read_usage(Usage *s);
void measure_begin(void);
void measure_end(void);
/* Returns the exit code. */
int print_result(const char *w, uint64_t ops);
