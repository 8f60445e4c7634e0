/* A request arrives at the port on worker 0, is mailed to the main worker as a ClaimsCall, and goes
 * back with its answers. */
#include "server/resolver/claims_service.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "server/system/system_backlog.h"
#include "server/system/system_publish.h"

typedef enum Request {
    REQUEST_UPDATE,
    REQUEST_DELETE,
    REQUEST_LIST,
    REQUEST_PACK,
    REQUEST_LOOKUP,
} Request;

struct ClaimsService {
    Port port; /* on worker 0 */
    Worker *main;
    Services *services;
    AccountDirectory *directory;
    Options *const *options;
    Account *account; /* the system's, on worker 0 */
    SystemBacklog backlog;
};

typedef struct ClaimsCall {
    Mail mail; /* first */
    ClaimsService *service;
    Request request;
    char account[NKEY_TEXT_LEN + 1]; /* of the subject; empty = none */
    Buf reply, body;
    Buf answer;
    VEC(size_t) ends; /* of its messages in answer */
    Slice issuer;     /* of a DELETE; in arena */
    Arena *arena;
    size_t left, deleted; /* of a DELETE */
    Buf error;
    size_t weight; /* in the backlog */
} ClaimsCall;

static void on_request(Port *port, Sub *sub, const Message *message);
static const PortOps port_ops = {.kind = PORT_API, .deliver = on_request};

static void free_call(ClaimsCall *call) {
    buf_done(&call->reply);
    buf_done(&call->body);
    buf_done(&call->answer);
    buf_done(&call->error);
    vec_done(&call->ends);
    arena_free(call->arena);
    mem_free(call);
}

static void answer_arrives(Worker *here, Mail *mail) {
    ClaimsCall *call = CONTAINER_OF(mail, ClaimsCall, mail);
    size_t begin = 0;
    (void)here;
    system_backlog_leave(&call->service->backlog, call->weight);
    for (size_t i = 0; i < call->ends.len && call->reply.len; i++) {
        Message message = {.subject = buf_slice(&call->reply),
                           .payload =
                               slice_from(call->answer.ptr + begin, call->ends.at[i] - begin)};
        (void)system_publish(call->service->account, &message);
        begin = call->ends.at[i];
    }
    free_call(call);
}

static void end_message(ClaimsCall *call) {
    (void)buf_reserve(&call->answer, 1); /* so that an empty answer has an address too */
    vec_push(&call->ends, call->answer.len);
}

static void send_answers(ClaimsCall *call) {
    Worker *main = call->service->main;
    call->mail.arrive = answer_arrives;
    worker_post(main, main->all[0], &call->mail);
}

/* {"server":{...},"data":{... or ,"error":{... */
static void begin_answer(ClaimsCall *call, bool is_good, Slice account) {
    Buf *out = &call->answer;
    buf_append_lit(out, "{\"server\":");
    services_write_server(call->service->services, out);
    buf_printf(out, ",\"%s\":{", is_good ? "data" : "error");
    if (account.len)
        json_add_text(out, "account", account);
    json_add_u64(out, "code", is_good ? 200 : 500);
}

static void end_answer(ClaimsCall *call, bool is_good, Slice text) {
    json_add_text(&call->answer, is_good ? "message" : "description", text);
    buf_append_lit(&call->answer, "}}");
    end_message(call);
    send_answers(call);
}

/* ---- UPDATE ---- */

static void on_updated(void *cookie, Slice account, Slice error) {
    ClaimsCall *call = cookie;
    Buf text = {0};
    if (account.len == 0)
        account = LIT("n/a");
    if (error.len) {
        buf_append_lit(&text, "jwt update resulted in error - ");
        buf_append(&text, error);
        LOG_ERR("jwt update resulted in error -", "%.*s - %.*s", SLICE_ARG(account),
                SLICE_ARG(error));
    } else {
        buf_append_lit(&text, "jwt updated");
    }
    begin_answer(call, error.len == 0, account);
    end_answer(call, error.len == 0, buf_slice(&text));
    buf_done(&text);
}

/* A resolver without a folder updates only accounts that it has already. */
static void update_account(ClaimsCall *call) {
    const ClaimsService *service = call->service;
    Slice account = slice_of_text(call->account);
    bool has_folder = (*service->options)->operators.resolver.dir.len > 0;
    if (!has_folder && !slice_equal(account, (*service->options)->system_account) &&
        !account_book_find(account_directory_book(service->directory), account)) {
        begin_answer(call, true, account);
        end_answer(call, true, LIT("jwt update skipped"));
        return;
    }
    account_directory_update(service->directory, buf_slice(&call->body), account, on_updated, call);
}

/* ---- DELETE ---- */

/* The self-signed JWT by which an operator deletes accounts. */
typedef struct DeleteClaims {
    Slice *accounts;
    size_t count;
} DeleteClaims;
static const JsonField delete_fields[] = {
    JSON_LIST_ROW(DeleteClaims, accounts, count, "accounts", JSON_STRINGS),
};
static const JsonSchema delete_schema = JSON_SCHEMA("GenericClaims", delete_fields);

static void finish_delete(ClaimsCall *call) {
    Buf text = {0};
    bool is_good = call->error.len == 0;
    if (is_good) {
        buf_printf(&text, "deleted %zu accounts", call->deleted);
    } else {
        buf_printf(&text, "delete accounts request by %.*s failed - %s", SLICE_ARG(call->issuer),
                   buf_text(&call->error));
        LOG_ERR("delete accounts request by", "%.*s failed - %s", SLICE_ARG(call->issuer),
                buf_text(&call->error));
    }
    begin_answer(call, is_good, (Slice){0});
    end_answer(call, is_good, buf_slice(&text));
    buf_done(&text);
}

static void on_deleted(void *cookie, Slice account, Slice error) {
    ClaimsCall *call = cookie;
    (void)account;
    if (error.len && call->error.len == 0)
        buf_append(&call->error, error);
    call->deleted += error.len == 0;
    if (--call->left == 0)
        finish_delete(call);
}

static void delete_accounts(ClaimsCall *call) {
    const Options *options = *call->service->options;
    const OperatorOptions *operators = &options->operators;
    DeleteClaims claims = {0};
    Jwt jwt = {0};
    bool is_trusted = false;
    call->arena = arena_new_small();
    if (jwt_read(buf_slice(&call->body), call->arena, &call->error, &jwt) != OK) {
        finish_delete(call);
        return;
    }
    call->issuer = jwt.issuer;
    for (size_t i = 0; i < operators->keys.count; i++)
        is_trusted |= slice_equal(operators->keys.at[i], jwt.issuer);
    if (!operators->resolver.allow_delete && operators->resolver.kind != RESOLVER_CACHE)
        buf_append_lit(&call->error, "delete must be enabled in server config");
    else if (!slice_equal(jwt.subject, jwt.issuer))
        buf_append_lit(&call->error, "not self signed");
    else if (!is_trusted)
        buf_append_lit(&call->error, "not trusted");
    else if (json_read(jwt.nats, &delete_schema, JSON_LOOSE, call->arena, &claims, NULL) != OK ||
             claims.accounts == NULL)
        buf_append_lit(&call->error, "malformed request");
    for (size_t i = 0; i < claims.count && call->error.len == 0; i++) {
        if (!nkey_is_public(claims.accounts[i], NKEY_ACCOUNT))
            buf_append_lit(&call->error, "not a valid account key");
        else if (slice_equal(claims.accounts[i], options->system_account))
            buf_append_lit(&call->error, "not allowed to delete system account");
    }
    if (call->error.len || claims.count == 0) {
        finish_delete(call);
        return;
    }
    call->left = claims.count;
    for (size_t i = 0; i < claims.count; i++)
        account_directory_remove(call->service->directory, claims.accounts[i], on_deleted, call);
}

/* ---- LIST, PACK, LOOKUP ---- */

typedef VEC(const AccountJwt *) Tokens;

static void collect(void *cookie, const AccountJwt *token) {
    Tokens *tokens = cookie;
    vec_push(tokens, token);
}

static int by_key(const void *a, const void *b) {
    const AccountJwt *const *left = a, *const *right = b;
    return slice_compare((*left)->claims.jwt.subject, (*right)->claims.jwt.subject);
}

static void collect_all(const ClaimsCall *call, Tokens *out) {
    account_book_each(account_directory_book(call->service->directory), collect, out);
    sort_vec(out, by_key);
}

static void list_accounts(ClaimsCall *call) {
    Tokens tokens = {0};
    collect_all(call, &tokens);
    buf_append_lit(&call->answer, "{\"server\":");
    services_write_server(call->service->services, &call->answer);
    buf_append_lit(&call->answer, ",\"data\":[");
    for (size_t i = 0; i < tokens.len; i++) {
        if (i)
            buf_append_char(&call->answer, ',');
        json_write_string(&call->answer, tokens.at[i]->claims.jwt.subject);
    }
    buf_append_lit(&call->answer, "]}");
    vec_done(&tokens);
    end_message(call);
    send_answers(call);
}

/* Sends all account JWTs, unless the request has the same order-independent hash as this server's.
 * An empty message ends the answer. */
static void pack_accounts(ClaimsCall *call) {
    uint8_t sum[ACCOUNT_BOOK_SUM_BYTES];
    Tokens tokens = {0};
    collect_all(call, &tokens);
    account_book_sum(account_directory_book(call->service->directory), sum);
    bool is_same = slice_equal(buf_slice(&call->body), slice_from(sum, sizeof sum));
    for (size_t i = 0; i < tokens.len && !is_same; i++) {
        buf_printf(&call->answer, "%.*s|", SLICE_ARG(tokens.at[i]->claims.jwt.subject));
        buf_append(&call->answer, tokens.at[i]->text);
        end_message(call);
    }
    vec_done(&tokens);
    end_message(call);
    send_answers(call);
}

static void look_up(ClaimsCall *call) {
    const AccountJwt *token = account_book_find(account_directory_book(call->service->directory),
                                                slice_of_text(call->account));
    if (token)
        buf_append(&call->answer, token->text);
    end_message(call);
    send_answers(call);
}

/* ---- requests ---- */

static void request_arrives(Worker *main, Mail *mail) {
    ClaimsCall *call = CONTAINER_OF(mail, ClaimsCall, mail);
    (void)main;
    switch (call->request) {
    case REQUEST_UPDATE:
        update_account(call);
        break;
    case REQUEST_DELETE:
        delete_accounts(call);
        break;
    case REQUEST_LIST:
        list_accounts(call);
        break;
    case REQUEST_PACK:
        pack_accounts(call);
        break;
    case REQUEST_LOOKUP:
        look_up(call);
        break;
    }
}

/* "$SYS.REQ.ACCOUNT.<account>.CLAIMS.UPDATE": the token before ".CLAIMS". */
static Slice account_of(Slice subject) {
    size_t end = slice_find_slice(subject, LIT(".CLAIMS.")), begin = end;
    while (begin > 0 && subject.ptr[begin - 1] != '.')
        begin--;
    Slice name = slice_from(subject.ptr + begin, end - begin);
    return name.len == NKEY_TEXT_LEN ? name : (Slice){0};
}

static void on_request(Port *port, Sub *sub, const Message *message) {
    ClaimsService *service = CONTAINER_OF(port, ClaimsService, port);
    bool is_update = sub->cookie == REQUEST_UPDATE;
    if (message->reply.len == 0 && !is_update)
        return;
    size_t weight = system_backlog_enter(&service->backlog, service->account, message);
    if (weight == 0)
        return;
    ClaimsCall *call = mem_zalloc(sizeof *call);
    call->weight = weight;
    call->mail.arrive = request_arrives;
    call->service = service;
    call->request = (Request)sub->cookie;
    Slice account = account_of(message->subject);
    if (account.len)
        memcpy(call->account, account.ptr, account.len);
    buf_append(&call->reply, message->reply);
    buf_append(&call->body, message->payload);
    worker_post(port->home, service->main, &call->mail);
}

ClaimsService *claims_service_new(Worker *main, Services *services, AccountDirectory *directory,
                                  Options *const *options) {
    static const struct {
        Slice subject;
        Request request;
        bool wants_folder;
    } all[] = {
        {LIT("$SYS.REQ.ACCOUNT.*.CLAIMS.UPDATE"), REQUEST_UPDATE, false},
        {LIT("$SYS.ACCOUNT.*.CLAIMS.UPDATE"), REQUEST_UPDATE, false},
        {LIT("$SYS.REQ.CLAIMS.UPDATE"), REQUEST_UPDATE, true},
        {LIT("$SYS.REQ.CLAIMS.DELETE"), REQUEST_DELETE, true},
        {LIT("$SYS.REQ.CLAIMS.LIST"), REQUEST_LIST, true},
        {LIT("$SYS.REQ.CLAIMS.PACK"), REQUEST_PACK, true},
        {LIT("$SYS.REQ.ACCOUNT.*.CLAIMS.LOOKUP"), REQUEST_LOOKUP, true},
    };
    ClaimsService *service = mem_zalloc(sizeof *service);
    Worker *first = main->all[0];
    bool has_folder = (*options)->operators.resolver.dir.len > 0;
    service->port = (Port){.ops = &port_ops, .home = first};
    service->main = main;
    service->services = services;
    service->directory = directory;
    service->options = options;
    service->account = bus_account(first->bus, ACCOUNT_SYSTEM);
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        if (all[i].wants_folder && !has_folder)
            continue;
        Sub *sub = sub_add(service->account, &service->port, all[i].subject, (Slice){0}, (Slice){0},
                           false);
        sub->cookie = (uint16_t)all[i].request;
    }
    return service;
}

void claims_service_free(ClaimsService *service) {
    mem_free(service);
}
