#include "front/s3/s3_port.h"

#include "base/log.h"
#include "base/mem.h"
#include "front/client/request_client.h"
#include "front/s3/s3_service.h"
#include "io/clock.h"

/* While the store is read, so many connections wait for so long at most. Others get 503, so that
 * their clients try another server, and no write is carried out long after its client gave up. */
enum { WAITING_MAX = 1024, WAIT_S = 3 };

static const char STARTING[] = "The server is starting. Try again.";

struct S3Port {
    Worker *home;
    Listener *listener;
    bool is_started;
    VEC(int) waiting;
    Timer wait_timer;
    uint64_t quiet_until_ns; /* the log tells of refusals once a second */
    S3Service services[];    /* by worker index; the last one is the main worker's */
};

typedef struct AcceptMail {
    Mail mail;
    S3Service *service;
    int fd;
    uint64_t id;
} AcceptMail;

typedef struct OptionsMail {
    Mail mail;
    S3Service *service;
    const S3Options *options;
} OptionsMail;

static void refuse(S3Port *port, int fd, const char *message) {
    s3_service_refuse(&port->services[port->home->index], fd, message);
}

static void refuse_waiting(S3Port *port, const char *message) {
    timer_cancel(port->home, &port->wait_timer);
    for (size_t i = 0; i < port->waiting.len; i++)
        refuse(port, port->waiting.at[i], message);
    vec_done(&port->waiting);
}

static void on_wait_timer(Timer *timer) {
    refuse_waiting(CONTAINER_OF(timer, S3Port, wait_timer), STARTING);
}

static void accept_arrives(Worker *here, Mail *mail) {
    AcceptMail *accepted = CONTAINER_OF(mail, AcceptMail, mail);
    s3_service_accept(accepted->service, accepted->fd, accepted->id);
    mem_free(accepted);
}

static void hand_over(S3Port *port, int fd) {
    Worker *main = port->home;
    uint64_t id;
    Worker *to = request_client_place(main->clients, &id);

    if (to) {
        AcceptMail *accepted = mem_alloc(sizeof *accepted);
        *accepted = (AcceptMail){{.arrive = accept_arrives}, &port->services[to->index], fd, id};
        worker_post(main, to, &accepted->mail);
        return;
    }
    if (main->now_ns >= port->quiet_until_ns) {
        LOG_ERR("S3 connection refused:", "%s", "maximum connections exceeded");
        port->quiet_until_ns = main->now_ns + NS_PER_S;
    }
    refuse(port, fd, "The server has its maximum number of connections.");
}

static void on_accept(Listener *listener, int fd) {
    S3Port *port = listener_cookie(listener);

    if (port->is_started) {
        hand_over(port, fd);
    } else if (port->waiting.len == WAITING_MAX) {
        refuse(port, fd, STARTING);
    } else {
        if (port->waiting.len == 0)
            timer_set(port->home, &port->wait_timer,
                      port->home->now_ns + (uint64_t)WAIT_S * NS_PER_S);
        vec_push(&port->waiting, fd);
    }
}

Status s3_port_open(Worker *main, const S3Options *options, S3Port **out_port) {
    S3Port *port = mem_zalloc(sizeof *port + (main->count + 1) * sizeof port->services[0]);
    const char *host = arena_copy(main->turn, options->host).ptr;

    Status status = listener_open(main, host, (int)options->port, on_accept, port, &port->listener);
    if (status != OK) {
        mem_free(port);
        return status;
    }
    port->home = main;
    timer_init(&port->wait_timer, on_wait_timer);
    for (unsigned i = 0; i <= main->count; i++)
        s3_service_init(&port->services[i], main->all[i], s3_options_copy(options));
    *out_port = port;
    return OK;
}

void s3_port_start(S3Port *port, struct Pages *pages) {
    ASSERT_HOME(port);
    for (unsigned i = 0; i < port->home->count; i++) /* they have no connection yet */
        port->services[i].pages = pages;
    port->is_started = true;
    timer_cancel(port->home, &port->wait_timer);
    for (size_t i = 0; i < port->waiting.len; i++)
        hand_over(port, port->waiting.at[i]);
    vec_done(&port->waiting);
}

static void options_arrive(Worker *here, Mail *mail) {
    OptionsMail *news = CONTAINER_OF(mail, OptionsMail, mail);
    s3_service_configure(news->service, news->options);
    mem_free(news);
}

void s3_port_configure(S3Port *port, const S3Options *options) {
    ASSERT_HOME(port);
    Worker *main = port->home;

    s3_service_configure(&port->services[main->index], s3_options_copy(options));
    for (unsigned i = 0; i < main->count; i++) {
        OptionsMail *news = mem_alloc(sizeof *news);
        *news =
            (OptionsMail){{.arrive = options_arrive}, &port->services[i], s3_options_copy(options)};
        worker_post(main, main->all[i], &news->mail);
    }
}

const Listener *s3_port_listener(const S3Port *port) {
    return port->listener;
}

void s3_port_add_stats(const S3Port *port, const Worker *here, S3Stats *sum) {
    s3_service_add_stats(&port->services[here->index], sum);
}

void s3_port_stop_accepting(S3Port *port) {
    if (!port)
        return;
    listener_close(port->listener);
    port->listener = NULL;
    refuse_waiting(port, "The server is shutting down.");
}

void s3_port_close(S3Port *port) {
    s3_port_stop_accepting(port);
    for (unsigned i = 0; port && i <= port->home->count; i++)
        s3_service_close(&port->services[i]);
}

void s3_port_free(S3Port *port) {
    for (unsigned i = 0; port && i <= port->home->count; i++)
        s3_service_done(&port->services[i]);
    mem_free(port);
}
