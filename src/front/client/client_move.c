/* Moves a client that has not logged in to another worker, with its socket, codec and unread input.
 * It travels by way of the main worker, which counts the clients of each worker. */
#include "base/mem.h"
#include "front/client/client_private.h"

struct ClientMove {
    Mail mail; /* first */
    Client *client;
    Worker *from, *to;
    int fd; /* -1: the connection still has it */
    ConnCodec *codec;
    Buf unread;
    bool is_too_late; /* the workers were told to close their clients while it was on its way */
};

static void detach(Timer *timer) {
    Client *client = CONTAINER_OF(timer, Client, timer);
    ClientMove *move = client->move;
    if (!conn_is_open(&client->conn))
        return;
    buf_append(&move->unread, buf_slice(&client->conn.kept));
    move->fd = conn_detach(&client->conn, &move->codec);
    map64_remove(&client->clients->by_cid, client->cid);
    client->clients->stats.open--;
}

void client_move(Client *client, Worker *to) {
    Worker *home = client->clients->home;
    ASSERT(!client->user && !client->move);
    client->move = mem_alloc(sizeof *client->move);
    *client->move = (ClientMove){.client = client, .from = home, .to = to, .fd = -1};
    conn_pause_reading(&client->conn, PAUSE_MOVE);
    timer_cancel(home, &client->timer);
    timer_init(&client->timer, detach);
    timer_set(home, &client->timer, home->now_ns);
}

static void arrive(Worker *here, Mail *mail) {
    ClientMove *move = CONTAINER_OF(mail, ClientMove, mail);
    Client *client = move->client;

    client->move = NULL;
    if (client_settle(client, here->clients, move->fd, move->codec)) {
        conn_unread(&client->conn, buf_slice(&move->unread));
        client_start_timer(client);
        if (move->is_too_late)
            client_close(client, CLOSE_SHUTDOWN, NULL);
    }
    buf_done(&move->unread);
    mem_free(move);
}

static void pass_main(Worker *here, Mail *mail) {
    ClientMove *move = CONTAINER_OF(mail, ClientMove, mail);
    ClientsMain *main = here->clients->main;

    main->open_by_worker[move->from->index]--;
    main->open_by_worker[move->to->index]++;
    move->is_too_late = main->done != NULL;
    move->mail.arrive = arrive;
    worker_post(here, move->to, &move->mail);
}

bool client_depart(Client *client) {
    ClientMove *move = client->move;
    if (!move || move->fd < 0)
        return false;
    move->mail.arrive = pass_main;
    worker_post(move->from, move->from->all[move->from->count], &move->mail);
    return true;
}
