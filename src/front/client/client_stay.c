/* Closes a connection when the JWT with which it logged in expires. */
#include "auth/jwt_user.h"
#include "base/mem.h"
#include "front/client/client_private.h"

/* The clock may be set meanwhile. */
#define LOOK_AGAIN_NS ((uint64_t)3600 * NS_PER_S)

struct ClientStay {
    Timer timer;
    Client *client;
};

static void wait(ClientStay *stay) {
    Worker *home = stay->client->clients->home;
    int64_t left_ns = stay->client->user->token->until_s * NS_PER_S - clock_wall_ns();
    uint64_t delay_ns = left_ns > 0 ? (uint64_t)left_ns : 0;
    timer_set(home, &stay->timer,
              home->now_ns + (delay_ns < LOOK_AGAIN_NS ? delay_ns : LOOK_AGAIN_NS));
}

static void on_timer(Timer *timer) {
    ClientStay *stay = CONTAINER_OF(timer, ClientStay, timer);
    const JwtUser *user = stay->client->user->token;
    if (clock_wall_ns() / NS_PER_S < user->until_s)
        wait(stay);
    else
        client_close(stay->client, CLOSE_AUTH_EXPIRED,
                     user->is_account_ending ? "Account Authentication Expired"
                                             : "User Authentication Expired");
}

void client_limit_stay(Client *client) {
    const JwtUser *user = client->user ? client->user->token : NULL;
    bool has_end = user && user->until_s > 0;
    if (client->stay && !has_end) {
        timer_cancel(client->clients->home, &client->stay->timer);
        mem_free(client->stay);
        client->stay = NULL;
    }
    if (!has_end)
        return;
    if (!client->stay) {
        client->stay = mem_zalloc(sizeof *client->stay);
        client->stay->client = client;
        timer_init(&client->stay->timer, on_timer);
    }
    wait(client->stay);
}
