/* Checks the subscriptions of a client against its new rights, in steps if they are many. The bus
 * asks about each delivery meanwhile, so what is forbidden ends at once. */
#include "base/mem.h"
#include "bus/denials.h"
#include "bus/mail_credit.h"
#include "front/client/client_private.h"
#include "front/client/key/key_login.h"
#include "io/chore.h"

enum {
    /* What a look at a subscription or filter spends of a turn's budget, beside what it changes. */
    UNITS_PER_VISIT = WORKER_BUDGET / 1024,
    /* Telling the client and the log of one that goes spends this much more. */
    UNITS_PER_DROP = WORKER_BUDGET / 256,
    FILTERS_PER_PART = 64,
};

typedef enum Stage {
    STAGE_DIALECT, /* the dialect removes what is forbidden, and restores what is allowed again */
    STAGE_DROP,    /* forbidden subscriptions go, and old denials are lifted from the others */
    STAGE_APPLY,   /* the new denials are applied */
    STAGE_OVER,
} Stage;

struct ClientRecheck {
    Chore chore;    /* first */
    Client *client; /* NULL: it has closed */
    Stage stage;
    size_t filter_at;
    SubSweep sweep;
    bool has_lower_limit;
};

typedef VEC(Sub *) Subs;

bool client_may_receive(Port *port, const Sub *sub, Slice subject) {
    const Client *client = client_of_port(port);
    const Slice queue = sub_queue(sub);
    Shared *denials = client_denials(client);
    if (client->dialect ? !client_may_subscribe(client, sub_subject(sub))
                        : !client_is_permitted(client, sub_subject(sub), queue))
        return false;
    return !(denials && subject.len && denials_cover(denials, subject, queue));
}

static void drop_denied(Client *client, Sub *sub) {
    Slice subject = sub_subject(sub), queue = sub_queue(sub), sid = sub_sid(sub);
    if (queue.len)
        client_send_error(
            client, "Permissions Violation for Subscription to %s using queue %s (sid %s)",
            client_quote(client, subject), client_quote(client, queue), client_quote(client, sid));
    else
        client_send_error(client, "Permissions Violation for Subscription to %s (sid %s)",
                          client_quote(client, subject), client_quote(client, sid));
    CLIENT_LOG(client, LOG_INFO_LEVEL, "Removed sub \"%.*s\" (sid \"%.*s\"): no longer permitted",
               SLICE_ARG(subject), SLICE_ARG(sid));
    client_remove_sub(client, sub);
    key_login_note_refused_sub(client);
    worker_spend(client->port.home, UNITS_PER_DROP);
}

/* True: that was the last part. */
static bool visit_filters(ClientRecheck *recheck) {
    Client *client = recheck->client;
    for (unsigned i = 0; i < FILTERS_PER_PART; i++) {
        if (!client->dialect || !client->dialect->ops->recheck_next(client, &recheck->filter_at))
            return true;
        worker_spend(client->port.home, UNITS_PER_VISIT);
    }
    return false;
}

static void collect(void *cookie, const Sub *sub) {
    vec_push((Subs *)cookie, (Sub *)sub);
}

/* True: that was the last part. */
static bool visit_subs(ClientRecheck *recheck) {
    Client *client = recheck->client;
    const bool has_old_denials = !denials_equal(client_denials(client), client->port.denials);
    Subs subs = {0};

    if (recheck->stage == STAGE_APPLY ? !client->port.denials : client->dialect && !has_old_denials)
        return true;
    const bool is_last = sub_table_sweep_part(&client->subs, &recheck->sweep, collect, &subs);
    for (size_t i = 0; i < subs.len; i++) {
        Sub *sub = subs.at[i];
        if (recheck->stage == STAGE_APPLY)
            sub_apply_denials(sub);
        else if (!client->dialect && !client_is_permitted(client, sub_subject(sub), sub_queue(sub)))
            drop_denied(client, sub);
        else if (has_old_denials)
            sub_lift_denials(sub);
    }
    worker_spend(client->port.home, (subs.len + 1) * UNITS_PER_VISIT);
    vec_done(&subs);
    return is_last;
}

static void finish(ClientRecheck *recheck) {
    Client *client = recheck->client;
    client_forget_recheck(client);
    if (recheck->has_lower_limit && client->subs.len > client->subs_max)
        client_close(client, CLOSE_MAX_SUBSCRIPTIONS, "maximum subscriptions exceeded");
}

static void visit_part(ClientRecheck *recheck) {
    if (!(recheck->stage == STAGE_DIALECT ? visit_filters(recheck) : visit_subs(recheck)))
        return;
    recheck->stage++;
    recheck->sweep = (SubSweep){0};
    if (recheck->stage == STAGE_APPLY)
        client_take_denials(recheck->client);
    if (recheck->stage == STAGE_OVER)
        finish(recheck);
}

/* Every worker learns of each change, and would take all that has piled up in one turn. */
static bool step(Chore *chore) {
    ClientRecheck *recheck = (ClientRecheck *)chore;
    while (recheck->client && !mail_credit_awaits_changes(recheck->client->port.home)) {
        Worker *home = recheck->client->port.home;
        visit_part(recheck);
        if (worker_is_spent(home))
            break;
    }
    return !recheck->client;
}

static void end(Chore *chore) {
    ClientRecheck *recheck = (ClientRecheck *)chore;
    if (recheck->client)
        client_forget_recheck(recheck->client);
    mem_free(recheck);
}

void client_recheck_subs(Client *client, bool has_lower_limit) {
    ClientRecheck *recheck = client->recheck;
    if (recheck) { /* it begins again */
        *recheck = (ClientRecheck){.chore = recheck->chore,
                                   .client = client,
                                   .has_lower_limit = has_lower_limit || recheck->has_lower_limit};
        return;
    }
    if (!client->dialect && client->subs.len == 0)
        return;
    recheck = client->recheck = mem_alloc(sizeof *recheck);
    *recheck = (ClientRecheck){
        .chore = {.owner = client->clients, .step = step, .end = end, .spends_budget = true},
        .client = client,
        .has_lower_limit = has_lower_limit};
    client->port.has_new_rights = true;
    if (!worker_is_spent(client->port.home) && step(&recheck->chore))
        end(&recheck->chore);
    else
        chore_begin(client->port.home, &recheck->chore);
}

void client_forget_recheck(Client *client) {
    if (!client->recheck)
        return;
    client->recheck->client = NULL;
    client->recheck = NULL;
    client->port.has_new_rights = false;
}
