/* Client: one connection of the client listener, as a dialect (dialect.h) may use it. All of this
 * runs on the client's worker. */
#pragma once

#include "auth/auth.h"
#include "base/log.h"
#include "bus/bus.h"
#include "front/client/close_reason.h"
#include "front/client/dialect.h"
#include "io/conn.h"

/* Payloads from here on are shared with receivers instead of copied for each. */
enum { CLIENT_SHARED_PAYLOAD_BYTES = 4096 };

Conn *client_conn(Client *client);
Port *client_port(Client *client);
Client *client_of_port(Port *port);
/* NULL: it speaks NATS. */
ClientDialect *client_dialect(const Client *client);
/* Both are NULL until it has logged in. */
const AuthUser *client_user(const Client *client);
Account *client_account(const Client *client);
uint64_t client_payload_max(const Client *client);

/* Logs in with the JSON of a CONNECT. */
void client_connect(Client *client, Slice json);
/* This logs in with a password, which is also tried as a token and as a JWT. token is empty unless
 * it differs. Without any of the three, the client asks to be let in as it is. */
void client_log_in(Client *client, Slice user, Slice password, Slice token);
/* The client loses its user and subscriptions, and has the usual time to log in again. */
void client_log_out(Client *client);
/* This copies what monitoring shows of a client that has logged in. */
void client_set_names(Client *client, Slice name, Slice lang, Slice version);
/* Before it logs in, with no output pending. There on_data gets the input again that is not used.
 */
void client_move(Client *client, Worker *to);
/* Ends it: -ERR text unless NULL, what is pending is flushed. */
void client_close(Client *client, CloseReason reason, const char *error);
bool client_is_open(const Client *client);

/* The client reads nothing until client_resume. That time does not count as its silence. */
void client_pause(Client *client);
void client_resume(Client *client);
/* After the login: DialectOps.on_timer runs at due_ns. An earlier time is forgotten. */
void client_set_timer(Client *client, uint64_t due_ns);

/* This checks the permissions and max_sub_tokens for a plain subscription. */
bool client_may_subscribe(const Client *client, Slice subject);
/* What its user's permissions deny to subscriptions. Borrowed; NULL = nothing. */
Shared *client_denials(const Client *client);
/* Whether count more subscriptions stay within its limit. */
bool client_has_room_for_subs(const Client *client, size_t count);
/* The server is too full for its next subscription. */
bool client_lacks_memory_for_sub(const Client *client);
/* NULL: it has none with that sid. */
Sub *client_find_sub(const Client *client, Slice sid);
/* Checks nothing; sid is new. */
Sub *client_add_sub(Client *client, Slice subject, Slice queue, Slice sid);
void client_remove_sub(Client *client, Sub *sub);

/* Stats: the client has published a message; one has gone into its outbox. */
void client_count_in(Client *client, size_t size);
void client_count_out(Client *client, size_t size);
/* After a publish to subject: may pause reading. */
void client_stall_if_congested(Client *client, Slice subject, size_t payload_len);

/* The PortOps that all clients share. */
void client_describe(Port *port, Buf *out);
void client_identify(Port *port, Buf *out);
Author client_author(Port *port);
Slice client_jwt(Port *port);
extern const Rights CLIENT_RIGHTS;
bool client_may_publish(Port *port, Slice subject, bool is_told);
bool client_may_receive(Port *port, const Sub *sub, Slice subject);

/* Call these two only when log_wants. */
void client_trace_payload(const Client *client, const char *arrow, Slice header, Slice payload);
void client_log(const Client *client, LogLevel level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
#define CLIENT_LOG(client, level, ...)                                                             \
    do {                                                                                           \
        if (log_wants(level))                                                                      \
            client_log((client), (level), __VA_ARGS__);                                            \
    } while (0)
