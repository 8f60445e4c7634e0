#include "front/client/close_reason.h"

static const char *const TEXTS[] = {
    [CLOSE_NONE] = "",
    [CLOSE_CLIENT] = "Client Closed",
    [CLOSE_AUTH_TIMEOUT] = "Authentication Timeout",
    [CLOSE_AUTH_FAILURE] = "Authentication Failure",
    [CLOSE_TLS_HANDSHAKE] = "TLS Handshake Failure",
    [CLOSE_PENDING_BYTES] = "Slow Consumer (Pending Bytes)",
    [CLOSE_WRITE_DEADLINE] = "Slow Consumer (Write Deadline)",
    [CLOSE_WRITE_ERROR] = "Write Error",
    [CLOSE_READ_ERROR] = "Read Error",
    [CLOSE_PARSE_ERROR] = "Parse Error",
    [CLOSE_STALE] = "Stale Connection",
    [CLOSE_PROTOCOL_VIOLATION] = "Protocol Violation",
    [CLOSE_BAD_PROTOCOL_VERSION] = "Bad Client Protocol Version",
    [CLOSE_MAX_CONNECTIONS] = "Maximum Connections Exceeded",
    [CLOSE_MAX_ACCOUNT_CONNECTIONS] = "Maximum Account Connections Exceeded",
    [CLOSE_MAX_PAYLOAD] = "Maximum Message Payload Exceeded",
    [CLOSE_MAX_SUBSCRIPTIONS] = "Maximum Subscriptions Exceeded",
    [CLOSE_MAX_CONTROL_LINE] = "Maximum Control Line Exceeded",
    [CLOSE_SHUTDOWN] = "Server Shutdown",
    [CLOSE_NO_RESPONDERS_NEEDS_HEADERS] = "No Responders Requires Headers",
    [CLOSE_KICKED] = "Kicked",
    [CLOSE_AUTH_EXPIRED] = "Authentication Expired",
    [CLOSE_REVOKED] = "Credentials Revoked",
    [CLOSE_PROXY_NOT_TRUSTED] = "Proxy Not Trusted",
    [CLOSE_PROXY_REQUIRED] = "Proxy Required",
    [CLOSE_NO_ANSWER] = "No Answer From Leader",
    [CLOSE_NO_MEMORY] = "Out Of Memory",
    [CLOSE_DUPLICATE_ID] = "Duplicate Client ID",
};

const char *close_reason_text(CloseReason reason) {
    return TEXTS[reason];
}

unsigned close_reason_websocket_code(CloseReason reason) {
    enum { NORMAL = 1000, GOING_AWAY, PROTOCOL_ERROR, POLICY = 1008, TOO_BIG, SERVER_ERROR = 1011 };
    switch (reason) {
    case CLOSE_CLIENT:
        return NORMAL;
    case CLOSE_WRITE_ERROR:
    case CLOSE_READ_ERROR:
    case CLOSE_STALE:
    case CLOSE_SHUTDOWN:
        return GOING_AWAY;
    case CLOSE_PARSE_ERROR:
    case CLOSE_PROTOCOL_VIOLATION:
    case CLOSE_BAD_PROTOCOL_VERSION:
        return PROTOCOL_ERROR;
    case CLOSE_MAX_PAYLOAD:
        return TOO_BIG;
    case CLOSE_KICKED:
    case CLOSE_NO_RESPONDERS_NEEDS_HEADERS:
        return SERVER_ERROR;
    default:
        return POLICY;
    }
}
