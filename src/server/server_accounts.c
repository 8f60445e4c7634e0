/* Loads the accounts of operator mode: at the start, for a client that logs in, and when the system
 * account pushes one. */
#include "base/log.h"
#include "base/mem.h"
#include "config/store_dir.h"
#include "server/server_private.h"

/* A client waits for an account, on its way to the main worker and back. */
typedef struct AskMail {
    Mail mail; /* first */
    Server *server;
    Worker *from;
    uint64_t cid;
    char key[NKEY_TEXT_LEN + 1];
} AskMail;

static void answer_arrives(Worker *here, Mail *mail) {
    AskMail *ask = CONTAINER_OF(mail, AskMail, mail);
    clients_retry(here->clients, ask->cid);
    mem_free(ask);
}

static void on_found(void *cookie, Slice account, Slice error) {
    AskMail *ask = cookie;
    if (error.len)
        LOG_WARNING("Account was not found:", "%.*s: %.*s", SLICE_ARG(account), SLICE_ARG(error));
    ask->mail.arrive = answer_arrives;
    worker_post(ask->server->main, ask->from, &ask->mail);
}

static void ask_arrives(Worker *main, Mail *mail) {
    AskMail *ask = CONTAINER_OF(mail, AskMail, mail);
    (void)main;
    account_directory_find(ask->server->directory, slice_of_text(ask->key), on_found, ask);
}

static void post_ask(Server *server, Worker *here, uint64_t cid, Slice account,
                     void (*arrive)(Worker *main, Mail *mail)) {
    AskMail *ask = mem_zalloc(sizeof *ask);
    ask->mail.arrive = arrive;
    ask->server = server;
    ask->from = here;
    ask->cid = cid;
    memcpy(ask->key, account.ptr, account.len < NKEY_TEXT_LEN ? account.len : NKEY_TEXT_LEN);
    worker_post(here, server->main, &ask->mail);
}

static void on_ask(void *cookie, Worker *here, uint64_t cid, Slice account) {
    post_ask(cookie, here, cid, account, ask_arrives);
}

static void want_arrives(Worker *main, Mail *mail) {
    AskMail *ask = CONTAINER_OF(mail, AskMail, mail);
    (void)main;
    account_directory_want(ask->server->directory, slice_of_text(ask->key));
    mem_free(ask);
}

void server_want_account(void *cookie, Worker *here, Slice account) {
    post_ask(cookie, here, 0, account, want_arrives);
}

/* This retries a leafnode, whose number comes along as the connection's. */
static void on_found_for_leaf(void *cookie, Slice account, Slice error) {
    AskMail *ask = cookie;
    (void)account, (void)error;
    leafnodes_retry(ask->server->main->leafnodes, ask->cid);
    mem_free(ask);
}

void server_find_leaf_account(void *cookie, Slice account, uint64_t id) {
    Server *server = cookie;
    AskMail *ask = mem_zalloc(sizeof *ask);
    ask->server = server;
    ask->cid = id;
    account_directory_find(server->directory, account, on_found_for_leaf, ask);
}

static bool may_change(void *cookie) {
    const Server *server = cookie;
    return server->is_ready || server->is_stopping;
}

static bool is_stopping(void *cookie) {
    const Server *server = cookie;
    return server->is_stopping;
}

static bool is_spreading(void *cookie) {
    const Server *server = cookie;
    return server->account_mails > 0;
}

static void on_changed(void *cookie, bool is_rearranged) {
    Server *server = cookie;
    Buf error = {0};
    if (server->is_stopping || (is_rearranged && server_rearrange(server, server->options) != OK))
        return;
    server_tell_clients(server);
    if (server_configure_leafnodes(server, server->options, &error) != OK)
        LOG_ERR("Leafnodes were not told of accounts:", "%s", buf_text(&error));
    server_send_accounts(server);
    buf_done(&error);
}

/* Beside the store. */
static const char *keep_dir_of(Server *server) {
    Buf path = {0};
    bool is_temporary;
    if (!server->options->jetstream.is_enabled)
        return NULL;
    store_dir_choose(server->options, server->line->is_nats_server, &path, &is_temporary);
    buf_append_lit(&path, "-accounts");
    Slice kept = arena_copy(server->arena, buf_slice(&path));
    buf_done(&path);
    return kept.ptr;
}

Status server_find_accounts(Server *server) {
    Buf error = {0};
    server->directory_facts = (AccountDirectoryFacts){.keep_dir = keep_dir_of(server),
                                                      .options = &server->options,
                                                      .cookie = server,
                                                      .may_change = may_change,
                                                      .is_stopping = is_stopping,
                                                      .changed = on_changed,
                                                      .is_spreading = is_spreading};
    server->directory = account_directory_new(&server->directory_facts);
    Status status = account_directory_fill(server->directory, server->options, true, &error);
    if (status != OK)
        FATAL("Can't find the accounts:", "%s", buf_text(&error));
    buf_done(&error);
    return status;
}

void server_serve_accounts(Server *server) {
    const ClientsDirectory directory = {server, on_ask};
    server->directory_facts.main = server->main;
    server->directory_facts.offload = server->offload;
    const Options *options = server->options;
    if (!operator_is_set(&options->operators))
        return;
    server->directory_facts.is_alone =
        !options->cluster.is_configured && options->gateway.link.port == 0 &&
        options->leafnodes.port == 0 && options->leafnodes.remote_count == 0;
    server->directory_facts.ask = account_ask_new(server->main, ACCOUNT_SYSTEM);
    for (unsigned i = 0; i < server->main->count; i++)
        clients_set_directory(server->all[i]->clients, &directory);
    server->claims =
        claims_service_new(server->main, server->services, server->directory, &server->options);
}
