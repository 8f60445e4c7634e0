#include "measure.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "options.h"

static uint64_t random_state = 88172645463325252ull;
uint64_t error_count;
char first_error[256];
static char extra[2048];
Histogram latencies;
Histogram round_latencies;
Usage usage_before;
Usage usage_after;

uint64_t now_ns(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000ull + t.tv_nsec;
}

double now_s(void) {
    return now_ns() * 1e-9;
}

uint64_t next_random(void) {
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state;
}

void fail(const char *f, ...) {
    if (!error_count++) {
        va_list a;
        va_start(a, f);
        vsnprintf(first_error, sizeof first_error, f, a);
        va_end(a);
    }
}

[[noreturn]] void die(const char *f, ...) {
    va_list a;
    va_start(a, f);
    fprintf(stderr, "loadgen: ");
    vfprintf(stderr, f, a);
    fprintf(stderr, "\n");
    va_end(a);
    exit(3);
}

void add_result(const char *f, ...) {
    size_t l = strlen(extra);
    va_list a;
    va_start(a, f);
    vsnprintf(extra + l, sizeof extra - l, f, a);
    va_end(a);
}

void histogram_add(Histogram *h, uint64_t v) {
    int e = v < 64 ? 0 : 63 - __builtin_clzll(v) - 5;
    uint64_t i = e ? (uint64_t)e * 64 + ((v >> (e)) & 63) : v;
    h->b[i]++;
    h->n++;
    if (v > h->max)
        h->max = v;
}

double quantile_us(Histogram *h, double q) {
    if (!h->n)
        return 0;
    uint64_t want = (uint64_t)(q * h->n);
    if (want >= h->n)
        want = h->n - 1;
    uint64_t c = 0;
    for (int i = 0; i < 64 * 64; i++)
        if ((c += h->b[i]) > want) {
            int e = i / 64;
            uint64_t v = e ? ((uint64_t)(i & 63)) << e : (uint64_t)i;
            return v / 1000.0;
        }
    return h->max / 1000.0;
}

void read_usage(Usage *s) {
    memset(s, 0, sizeof *s);
    s->t = now_s();
    struct timespec ts;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &ts);
    s->own = ts.tv_sec + ts.tv_nsec * 1e-9;
    for (int i = 0; i < options.pid_count; i++) {
        clockid_t c;
        if (!clock_getcpuclockid(options.pids[i], &c) && !clock_gettime(c, &ts))
            s->cpu += ts.tv_sec + ts.tv_nsec * 1e-9;
        char p[64], buf[4096], *q;
        snprintf(p, sizeof p, "/proc/%d/stat", options.pids[i]);
        int fd = open(p, O_RDONLY);
        ssize_t r = fd >= 0 ? read(fd, buf, sizeof buf - 1) : -1;
        if (fd >= 0)
            close(fd);
        if (r > 0) {
            buf[r] = 0;
            q = strrchr(buf, ')');
            unsigned long u, v;
            if (q &&
                sscanf(q + 2, "%*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu", &u, &v) == 2) {
                s->ut += u;
                s->st += v;
            }
        }
        snprintf(p, sizeof p, "/proc/%d/io", options.pids[i]);
        fd = open(p, O_RDONLY);
        r = fd >= 0 ? read(fd, buf, sizeof buf - 1) : -1;
        if (fd >= 0)
            close(fd);
        if (r > 0) {
            buf[r] = 0;
            uint64_t a[6];
            if (sscanf(buf,
                       "rchar: %" SCNu64 "\nwchar: %" SCNu64 "\nsyscr: %" SCNu64 "\nsyscw: %" SCNu64
                       "\nread_bytes: %" SCNu64 "\nwrite_bytes: %" SCNu64,
                       a, a + 1, a + 2, a + 3, a + 4, a + 5) == 6) {
                s->rchar += a[0];
                s->wchar += a[1];
                s->syscr += a[2];
                s->syscw += a[3];
                s->rb += a[4];
                s->wb += a[5];
            }
        }
        snprintf(p, sizeof p, "/proc/%d/status", options.pids[i]);
        fd = open(p, O_RDONLY);
        r = fd >= 0 ? read(fd, buf, sizeof buf - 1) : -1;
        if (fd >= 0)
            close(fd);
        if (r > 0) {
            buf[r] = 0;
            unsigned long k;
            if ((q = strstr(buf, "VmHWM:")) && sscanf(q + 6, "%lu", &k) == 1)
                s->hwm += k;
            if ((q = strstr(buf, "VmRSS:")) && sscanf(q + 6, "%lu", &k) == 1)
                s->rss += k;
        }
    }
}

void measure_begin(void) {
    memset(&latencies, 0, sizeof latencies);
    memset(&round_latencies, 0, sizeof round_latencies);
    read_usage(&usage_before);
}

void measure_end(void) {
    read_usage(&usage_after);
}

int print_result(const char *w, uint64_t ops) {
    double sec = usage_after.t - usage_before.t, cpu = usage_after.cpu - usage_before.cpu,
           hz = sysconf(_SC_CLK_TCK);
    if (sec <= 0)
        sec = 1e-9;
    double n = ops ? ops : 1;
    printf("{\"workload\":\"%s\",\"ops\":%" PRIu64
           ",\"sec\":%.4f,\"ops_s\":%.1f,\"p50_us\":%.1f,\"p99_us\":%.1f,\"p999_us\":%.1f,\"max_"
           "us\":%.1f,\"srv_cpu_s\":%.4f,\"srv_user_s\":%.2f,\"srv_sys_s\":%.2f,\"cpu_us_op\":%.4f,"
           "\"load_us_op\":%.4f,\"rss_kb\":%" PRIu64 ",\"hwm_kb\":%" PRIu64
           ",\"disk_bytes\":%" PRIu64 ",\"wchar\":%" PRIu64 ",\"srv_reads\":%" PRIu64
           ",\"srv_writes\":%" PRIu64 ",\"errors\":%" PRIu64 ",\"first_error\":\"",
           w, ops, sec, ops / sec, quantile_us(&latencies, .5), quantile_us(&latencies, .99),
           quantile_us(&latencies, .999), latencies.max / 1000.0, cpu,
           (usage_after.ut - usage_before.ut) / hz, (usage_after.st - usage_before.st) / hz,
           cpu / n * 1e6, (usage_after.own - usage_before.own) / n * 1e6, usage_after.rss,
           usage_after.hwm, usage_after.wb - usage_before.wb,
           usage_after.wchar - usage_before.wchar, usage_after.syscr - usage_before.syscr,
           usage_after.syscw - usage_before.syscw, error_count);
    for (char *p = first_error; *p; p++) {
        if (*p == '"' || *p == '\\')
            putchar('\\');
        if ((unsigned char)*p >= 32)
            putchar(*p);
    }
    printf("\"%s}\n", extra);
    return error_count ? 2 : 0;
}
