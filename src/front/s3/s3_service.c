#include "front/s3/s3_service.h"

#include "base/arith.h"
#include "base/mem.h"
#include "front/client/request_client.h"
#include "front/s3/auth/s3_login.h"
#include "front/s3/s3_connection.h"
#include "io/file_limit.h"
#include "tls/tls_names.h"

/* Refused connections that wait for their 503. Any more are closed without one. */
enum { REFUSED_CONNECTIONS_MAX = 1024 };

/* A connection as Clients knows it. A refused one has none, and its id is 0. */
typedef struct S3Client {
    RequestClient client;
    S3Connection *connection;
    /* Kept, because a closed connection tells neither. */
    char ip[46];
    uint16_t port;
    TlsSession tls;
} S3Client;

static S3Client *client_of(const S3Connection *connection) {
    RequestClient *client = request_client_find(connection->service->home->clients, connection->id);
    return CONTAINER_OF(client, S3Client, client);
}

static S3Connection *connection_of(RequestClient *client) {
    return CONTAINER_OF(client, S3Client, client)->connection;
}

static void describe(const RequestClient *client, ClientInfo *out) {
    const S3Client *own = CONTAINER_OF((RequestClient *)(uintptr_t)client, S3Client, client);
    const S3Connection *connection = own->connection;

    *out = (ClientInfo){.type = "s3",
                        .ip = slice_of_text(own->ip),
                        .port = own->port,
                        .tls = own->tls,
                        .start_ns = connection->start_ns,
                        .last_activity_ns = connection->last_activity_ns,
                        .pending_bytes = connection->conn.pending_bytes,
                        .in_msgs = connection->traffic.requests,
                        .out_msgs = connection->traffic.responses,
                        .in_bytes = connection->traffic.in_bytes,
                        .out_bytes = connection->traffic.out_bytes};
}

static void close_now(RequestClient *client) {
    s3_connection_close(connection_of(client));
}

static void close_when_idle(RequestClient *client) {
    s3_connection_close_when_idle(connection_of(client));
}

static void resume(RequestClient *client) {
    s3_login_resume(connection_of(client));
}

static const RequestClientOps CLIENT_OPS = {
    .describe = describe, .close = close_now, .close_when_idle = close_when_idle, .resume = resume};

void s3_service_init(S3Service *service, Worker *home, const S3Options *options) {
    *service = (S3Service){
        .home = home, .options = options, .files_max = file_limit() - file_limit_kept()};
    list_init(&service->connections);
    list_init(&service->waiting.connections);
    list_init(&service->waiting_anonymous.connections);
}

void s3_service_configure(S3Service *service, const S3Options *options) {
    s3_options_unref(service->options);
    service->options = options;
    LIST_FOR_EACH(link, &service->connections) {
        S3Connection *connection = CONTAINER_OF(link, S3Connection, link);
        if (!connection->request) /* its account may have a limit now */
            s3_service_on_idle(connection);
    }
}

void s3_service_on_idle(S3Connection *connection) {
    if (connection->id != 0)
        request_client_on_idle(&client_of(connection)->client);
}

uint64_t s3_service_connections_max(const S3Service *service) {
    const Clients *clients = service->home->clients; /* none while the server starts */
    return least_nonzero(clients ? request_clients_max(clients) : 0, service->files_max);
}

/* Takes fd. NULL: the system has refused. */
static S3Connection *open_connection(S3Service *service, int fd) {
    TlsContext *tls = service->options->tls.context;

    S3Connection *connection =
        s3_connection_open(service, fd, tls ? tls_codec_accept(tls, false) : NULL);
    if (connection) {
        list_push_back(&service->connections, &connection->link);
        service->stats.connections++;
        service->stats.total_connections++;
    }
    return connection;
}

void s3_service_accept(S3Service *service, int fd, uint64_t id) {
    ASSERT_HOME(service);
    S3Connection *connection = open_connection(service, fd);
    if (!connection) {
        request_client_abandon(service->home->clients);
        return;
    }
    S3Client *own = mem_zalloc(sizeof *own);
    own->connection = connection;
    connection->id = id;
    (void)(conn_peer(&connection->conn, own->ip, &own->port) == OK); /* else it is gone already */
    request_client_init(&own->client, service->home->clients, id, &CLIENT_OPS);
    if (service->is_closed)
        s3_connection_free(connection);
}

void s3_service_refuse(S3Service *service, int fd, const char *message) {
    ASSERT_HOME(service);
    S3Connection *connection = open_connection(service, fd);
    if (connection && service->stats.connections > REFUSED_CONNECTIONS_MAX)
        s3_connection_close(connection);
    else if (connection)
        s3_connection_refuse(connection, S3_ServiceUnavailable, message);
}

static const char *reason_of(const RequestClient *client, ConnEnd end) {
    if (end == CONN_END_OURS && client->reason == CLOSE_NONE)
        return "Server Closed"; /* after a timeout, an error or "Connection: close" */
    return conn_end_text(end, end == CONN_END_OURS ? close_reason_text(client->reason) : NULL);
}

void s3_service_on_closed(S3Service *service, S3Connection *connection, ConnEnd end) {
    list_remove(&connection->link);
    service->stats.connections--;
    service->stats.in_bytes += connection->traffic.in_bytes;
    service->stats.out_bytes += connection->traffic.out_bytes;
    if (connection->id == 0)
        return;
    S3Client *own = client_of(connection);
    request_client_done(&own->client, reason_of(&own->client, end));
    mem_free(own);
}

void s3_service_count(S3Service *service, const char *operation, unsigned status,
                      uint64_t duration_ns) {
    s3_stats_count(&service->stats, operation ? operation : "Unknown", status, duration_ns);
}

void s3_service_add_stats(const S3Service *service, S3Stats *sum) {
    ASSERT_HOME(service);
    s3_stats_add(sum, &service->stats);
    LIST_FOR_EACH(link, &service->connections) {
        const S3Traffic *traffic = &CONTAINER_OF(link, S3Connection, link)->traffic;
        sum->in_bytes += traffic->in_bytes;
        sum->out_bytes += traffic->out_bytes;
    }
}

const Credentials *s3_service_credentials(const S3Service *service) {
    return clients_credentials(service->home->clients);
}

bool s3_service_find_account(S3Connection *connection, Slice account) {
    return request_client_find_account(&client_of(connection)->client, account);
}

void s3_service_report_refusal(S3Connection *connection, Slice claimed_name) {
    request_client_report_refusal(&client_of(connection)->client, claimed_name);
}

S3Admission s3_service_admit(S3Connection *connection, const AuthUser *user) {
    const TlsContext *tls = connection->service->options->tls.context;
    S3Client *own = client_of(connection);

    if (!own->tls.version)
        (void)tls_session(connection->conn.codec, &own->tls);
    if (tls && (!own->tls.version || !tls_peer_is_pinned(connection->conn.codec, tls)))
        return S3_NOT_PINNED;
    if (tls && connection->service->options->tls.verify && !tls_peer(connection->conn.codec))
        return S3_NOT_PINNED;
    const Admission admission =
        request_client_admit(&own->client, user, connection->usage.has_login);
    if (admission == ADMISSION_REFUSED) {
        own->client.reason = CLOSE_MAX_ACCOUNT_CONNECTIONS;
        return S3_ACCOUNT_IS_FULL;
    }
    return admission == ADMISSION_PENDING ? S3_ADMISSION_PENDING : S3_ADMITTED;
}

void s3_service_close(S3Service *service) {
    service->is_closed = true;
    LIST_FOR_EACH(link, &service->connections) {
        s3_connection_free(CONTAINER_OF(link, S3Connection, link));
    }
}

void s3_service_done(S3Service *service) {
    ASSERT(list_is_empty(&service->connections));
    s3_options_unref(service->options);
    s3_stats_done(&service->stats);
}
