/* Pauses a client that publishes faster than its receivers take the messages. */
#include "front/client/client_private.h"

/* Congestion is looked at now and then. */
static bool is_check_due(Client *client, size_t payload_len) {
    client->unchecked_bytes += (uint32_t)payload_len;
    if (client->clients->congested == 0 &&
        ++client->unchecked_publishes < CLIENT_PUBLISHES_PER_STALL_CHECK &&
        client->unchecked_bytes < CLIENT_BYTES_PER_STALL_CHECK)
        return false;
    client->unchecked_publishes = 0;
    client->unchecked_bytes = 0;
    return !link_is_listed(&client->stall_link);
}

/* Until the stream has stored what it has, however long the disk takes. */
static void wait_for_stream(Client *client) {
    Clients *clients = client->clients;
    conn_pause_reading(&client->conn, PAUSE_CONGESTION);
    client->stalls++;
    clients->stats.stalled_clients++;
    list_push_back(&clients->waiting_for_streams, &client->stall_link);
    bus_wait_for_drain(clients->home->bus, &clients->stream_wait);
}

/* A client that publishes faster than a stream stores waits for it. For another receiver a moment:
 * bounded, so that one bad receiver cannot stop others. */
__attribute__((noinline)) static void check_congestion(Client *client, Slice subject) {
    Clients *clients = client->clients;

    if (bus_is_stream_congested(client->account, subject)) {
        wait_for_stream(client);
        return;
    }
    if (clients->options->no_fast_producer_stall || !bus_is_congested(client->account, subject))
        return;
    conn_pause_reading(&client->conn, PAUSE_CONGESTION);
    client->stalled_until_ns = clients->home->now_ns + (uint64_t)CLIENT_STALL_MS * NS_PER_MS;
    client->stalls++;
    clients->stats.stalled_clients++;
    list_push_back(&clients->stalled, &client->stall_link);
    if (!timer_is_set(&clients->stall_timer))
        timer_set(clients->home, &clients->stall_timer, client->stalled_until_ns);
}

void client_stall_if_congested(Client *client, Slice subject, size_t payload_len) {
    if (is_check_due(client, payload_len))
        check_congestion(client, subject);
}

static void end_stall(Client *client) {
    list_remove(&client->stall_link);
    if (client_is_open(client))
        conn_resume_reading(&client->conn, PAUSE_CONGESTION);
}

/* Going on may stall again: only those of now. */
static void resume_all(List *stalled) {
    Link *link;
    List waiting;

    list_init(&waiting);
    while ((link = list_pop_front(stalled)))
        list_push_back(&waiting, link);
    while ((link = list_pop_front(&waiting)))
        end_stall(CONTAINER_OF(link, Client, stall_link));
}

void client_resume_stalled(Clients *clients) {
    if (!list_is_empty(&clients->stalled))
        resume_all(&clients->stalled);
}

/* What drained may be another receiver: a client that still has to wait does so again after one
 * message. */
void client_on_stream_drained(DrainWait *wait) {
    Clients *clients = CONTAINER_OF(wait, Clients, stream_wait);
    LIST_FOR_EACH(link, &clients->waiting_for_streams) {
        CONTAINER_OF(link, Client, stall_link)->unchecked_bytes = CLIENT_BYTES_PER_STALL_CHECK;
    }
    resume_all(&clients->waiting_for_streams);
}

void client_on_stall_timer(Timer *timer) {
    Clients *clients = CONTAINER_OF(timer, Clients, stall_timer);
    uint64_t now_ns = clients->home->now_ns;

    while (!list_is_empty(&clients->stalled)) {
        Client *client = CONTAINER_OF(clients->stalled.next, Client, stall_link);
        if (client->stalled_until_ns > now_ns) {
            timer_set(clients->home, &clients->stall_timer, client->stalled_until_ns);
            return;
        }
        end_stall(client);
    }
}
