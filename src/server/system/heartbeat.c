/* The STATSZ heartbeat runs only while it has a subscriber. A tap on the system account's interest
 * starts it. The main worker renders /statsz for each beat; worker 0 publishes it, and reports back
 * whether it had a receiver. */
#include "server/system/heartbeat.h"

#include "base/mem.h"
#include "bus/bus.h"
#include "io/clock.h"
#include "proto/subject.h"
#include "server/system/system_publish.h"

#define FIRST_BEAT_NS    ((uint64_t)250 * NS_PER_MS)
#define BEAT_INTERVAL_NS ((uint64_t)10 * NS_PER_S)

struct Heartbeat {
    Worker *main;
    Services *services;
    Account *system; /* on worker 0; NULL: there is none */
    Slice server_id;
    Buf subject; /* of the beat */
    InterestTap tap;
    Pages *pages; /* /statsz */
    Page page;
    Mail beat;     /* to worker 0 and back */
    Buf text;      /* the beat's payload */
    bool is_heard; /* the beat had a receiver */
    bool is_beating, is_stopped;
    Timer timer;
};

typedef struct Notice {
    Mail mail; /* first */
    Account *account;
    Buf subject, text;
} Notice;

static size_t publish(Account *account, const Buf *subject, const Buf *text) {
    Message message = {.subject = buf_slice(subject), .payload = buf_slice(text)};
    return system_publish(account, &message);
}

static void subject_write(Buf *out, const Heartbeat *heartbeat, Slice what) {
    buf_printf(out, "$SYS.SERVER.%.*s.%.*s", SLICE_ARG(heartbeat->server_id), SLICE_ARG(what));
}

/* ---- notices ---- */

static void notice_arrives(Worker *here, Mail *mail) {
    Notice *notice = CONTAINER_OF(mail, Notice, mail);
    (void)here;
    (void)publish(notice->account, &notice->subject, &notice->text);
    buf_done(&notice->subject);
    buf_done(&notice->text);
    mem_free(notice);
}

void heartbeat_tell(Heartbeat *heartbeat, Slice what) {
    Worker *main = heartbeat->main;
    if (heartbeat->system == NULL)
        return;
    Notice *notice = mem_zalloc(sizeof *notice);
    notice->mail.arrive = notice_arrives;
    notice->account = heartbeat->system;
    subject_write(&notice->subject, heartbeat, what);
    services_write_server(heartbeat->services, &notice->text);
    worker_post(main, main->all[0], &notice->mail);
}

/* ---- the beat ---- */

static void beat_comes_back(Worker *main, Mail *mail) {
    Heartbeat *heartbeat = CONTAINER_OF(mail, Heartbeat, beat);
    heartbeat->is_beating = heartbeat->is_heard;
    if (heartbeat->is_heard && !heartbeat->is_stopped)
        timer_set(main, &heartbeat->timer, main->now_ns + BEAT_INTERVAL_NS);
}

static void beat_arrives(Worker *here, Mail *mail) {
    Heartbeat *heartbeat = CONTAINER_OF(mail, Heartbeat, beat);
    heartbeat->is_heard = publish(heartbeat->system, &heartbeat->subject, &heartbeat->text) > 0;
    heartbeat->beat.arrive = beat_comes_back;
    worker_post(here, heartbeat->main, &heartbeat->beat);
}

static void on_page(Page *page) {
    Heartbeat *heartbeat = CONTAINER_OF(page, Heartbeat, page);
    Worker *main = heartbeat->main;
    Buf *out = &heartbeat->text;
    buf_clear(out);
    buf_append_lit(out, "{\"server\":");
    services_write_server(heartbeat->services, out);
    buf_append_lit(out, ",\"statsz\":");
    buf_append(out, buf_slice(&page->body));
    buf_append_char(out, '}');
    buf_done(&page->body);
    heartbeat->beat.arrive = beat_arrives;
    worker_post(main, main->all[0], &heartbeat->beat);
}

static void on_timer(Timer *timer) {
    Heartbeat *heartbeat = CONTAINER_OF(timer, Heartbeat, timer);
    heartbeat->page = (Page){.home = heartbeat->main, .is_compact = true, .done = on_page};
    bool is_served = pages_serve(heartbeat->pages, LIT("/statsz"), &heartbeat->page);
    ASSERT(is_served);
}

/* ---- subscribers ---- */

typedef struct WakeMail {
    Mail mail; /* first */
    Heartbeat *heartbeat;
} WakeMail;

static void wake_arrives(Worker *main, Mail *mail) {
    Heartbeat *heartbeat = CONTAINER_OF(mail, WakeMail, mail)->heartbeat;
    if (!heartbeat->is_beating && !heartbeat->is_stopped) {
        heartbeat->is_beating = true;
        timer_set(main, &heartbeat->timer, main->now_ns + FIRST_BEAT_NS);
    }
    mem_free(mail);
}

static void on_interest(InterestTap *tap, Slice subject, Slice queue, uint64_t before,
                        uint64_t after) {
    Heartbeat *heartbeat = CONTAINER_OF(tap, Heartbeat, tap);
    Worker *main = heartbeat->main;
    (void)queue;
    if (before >= after || !subject_matches(subject, buf_slice(&heartbeat->subject)))
        return;
    WakeMail *wake = mem_zalloc(sizeof *wake);
    *wake = (WakeMail){{.arrive = wake_arrives}, heartbeat};
    worker_post(main->all[0], main, &wake->mail);
}

static void on_server_interest(InterestTap *tap, const Sub *sub, uint32_t before, uint32_t after) {
    on_interest(tap, sub_subject(sub), sub_queue(sub), before, after);
}

Heartbeat *heartbeat_new(Worker *main, Services *services, const VarzFacts *facts) {
    Heartbeat *heartbeat = mem_zalloc(sizeof *heartbeat);
    heartbeat->main = main;
    heartbeat->services = services;
    heartbeat->system = bus_account_by_name(main->all[0]->bus, facts->monitor->system_account);
    heartbeat->server_id = facts->monitor->server_id;
    heartbeat->tap = (InterestTap){.changed = on_interest, .server_changed = on_server_interest};
    heartbeat->pages = pages_new();
    subject_write(&heartbeat->subject, heartbeat, LIT("STATSZ"));
    statsz_add_page(heartbeat->pages, facts);
    timer_init(&heartbeat->timer, on_timer);
    if (heartbeat->system)
        account_add_tap(heartbeat->system, &heartbeat->tap);
    return heartbeat;
}

void heartbeat_stop(Heartbeat *heartbeat) {
    heartbeat->is_stopped = true;
    timer_cancel(heartbeat->main, &heartbeat->timer);
}

void heartbeat_free(Heartbeat *heartbeat) {
    if (heartbeat == NULL)
        return;
    pages_free(heartbeat->pages);
    buf_done(&heartbeat->subject);
    buf_done(&heartbeat->text);
    mem_free(heartbeat);
}
