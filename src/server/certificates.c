#include "server/certificates.h"

#include "base/log.h"
#include "io/clock.h"
#include "proto/timefmt.h"

#define DAY_NS (24 * 3600 * (int64_t)NS_PER_S)

/* Before the end; the soonest last. */
static const int64_t STEPS_NS[] = {30 * DAY_NS, 7 * DAY_NS, 0};
enum { STEPS = sizeof STEPS_NS / sizeof STEPS_NS[0] };

static TlsTerm term_of(const TlsSection *section) {
    return section->tls->context ? tls_context_term(section->tls->context) : (TlsTerm){0};
}

void certificates_each(const Options *options, void (*each)(void *cookie, const TlsTerm *term),
                       void *cookie) {
    TlsSection section, earlier;
    for (size_t i = 0; options_tls_at(options, i, &section); i++) {
        TlsTerm term = term_of(&section);
        bool is_known = term.ends_ns == 0;
        for (size_t k = 0; k < i && !is_known && options_tls_at(options, k, &earlier); k++)
            is_known = slice_equal(term_of(&earlier).file, term.file);
        if (!is_known)
            each(cookie, &term);
    }
}

static int steps_passed(const TlsTerm *term, int64_t at_ns) {
    int passed = 0;
    while (passed < STEPS && at_ns >= term->ends_ns - STEPS_NS[passed])
        passed++;
    return passed;
}

static void write_term(Buf *out, const TlsTerm *term, int64_t now_ns) {
    int64_t days = (term->ends_ns - now_ns) / DAY_NS;
    buf_printf(out, "certificate %.*s ", SLICE_ARG(term->file));
    if (term->ends_ns <= now_ns)
        buf_append_lit(out, "has ended: ");
    else if (days == 0)
        buf_append_lit(out, "ends today: ");
    else
        buf_printf(out, "ends in %lld day%s: ", (long long)days, days == 1 ? "" : "s");
    time_write(out, term->ends_ns);
}

typedef struct Warning {
    Buf *out;
    int64_t now_ns;
} Warning;

static void warn(void *cookie, const TlsTerm *term) {
    const Warning *warning = cookie;
    if (steps_passed(term, warning->now_ns) == 0)
        return;
    if (warning->out->len)
        buf_append_lit(warning->out, "; ");
    write_term(warning->out, term, warning->now_ns);
}

void certificates_write_warning(const Options *options, Buf *out) {
    Warning warning = {out, clock_wall_ns()};
    certificates_each(options, warn, &warning);
}

static void add_finding(void *cookie, const TlsTerm *term) {
    const int64_t now_ns = clock_wall_ns();
    const int passed = steps_passed(term, now_ns);
    Buf text = {0};
    if (passed == 0)
        return;
    write_term(&text, term, now_ns);
    own_check_add(cookie,
                  passed == STEPS ? FINDING_CERTIFICATE_EXPIRED : FINDING_CERTIFICATE_EXPIRING,
                  buf_slice(&text),
                  LIT("Replace the file and reload the server. `holdwater init --renew --out DIR` "
                      "renews the certificates that `init` wrote."));
    buf_done(&text);
}

void certificates_add_findings(const Options *options, OwnCheck *check) {
    certificates_each(options, add_finding, check);
}

static void log_step(void *cookie, const TlsTerm *term) {
    const Certificates *certificates = cookie;
    int64_t now_ns = clock_wall_ns();
    Buf text = {0};
    if (steps_passed(term, now_ns) == steps_passed(term, certificates->checked_ns))
        return;
    write_term(&text, term, now_ns);
    if (term->ends_ns <= now_ns)
        LOG_ERR("TLS:", "%s", buf_text(&text));
    else
        LOG_WARNING("TLS:", "%s", buf_text(&text));
    buf_done(&text);
}

/* Once an hour, so that a clock that is set does not matter. */
static void on_timer(Timer *timer) {
    Certificates *certificates = CONTAINER_OF(timer, Certificates, timer);
    certificates_each(certificates->options, log_step, certificates);
    certificates->checked_ns = clock_wall_ns();
    timer_set(certificates->home, timer, clock_mono_ns() + 3600 * (uint64_t)NS_PER_S);
}

void certificates_watch(Certificates *certificates, Worker *main, const Options *options) {
    if (certificates->home)
        timer_cancel(certificates->home, &certificates->timer);
    *certificates = (Certificates){.home = main, .options = options};
    timer_init(&certificates->timer, on_timer);
    on_timer(&certificates->timer);
}
