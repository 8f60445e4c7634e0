/* Closes a connection when the JWT with which it logged in expires. */
#include "auth/jwt_user.h"
#include "base/mem.h"
#include "front/client/client_private.h"

struct ClientExpiry {
    Timer timer;
    Client *client;
};

static void arm(ClientExpiry *expiry) {
    timer_set(expiry->client->clients->home, &expiry->timer,
              clock_mono_ns() + jwt_user_wait_ns(expiry->client->user->token));
}

static void on_timer(Timer *timer) {
    ClientExpiry *expiry = CONTAINER_OF(timer, ClientExpiry, timer);
    const JwtUser *user = expiry->client->user->token;
    if (clock_wall_ns() / NS_PER_S < user->until_s)
        arm(expiry);
    else
        client_close(expiry->client, CLOSE_AUTH_EXPIRED,
                     user->is_account_ending ? "Account Authentication Expired"
                                             : "User Authentication Expired");
}

void client_update_expiry(Client *client) {
    const JwtUser *user = client->user ? client->user->token : NULL;
    bool has_end = user && user->until_s > 0;
    if (client->expiry && !has_end) {
        timer_cancel(client->clients->home, &client->expiry->timer);
        mem_free(client->expiry);
        client->expiry = NULL;
    }
    if (!has_end)
        return;
    if (!client->expiry) {
        client->expiry = mem_zalloc(sizeof *client->expiry);
        client->expiry->client = client;
        timer_init(&client->expiry->timer, on_timer);
    }
    arm(client->expiry);
}
