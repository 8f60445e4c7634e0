#include "io/input_hold.h"

#include "io/conn_codec.h"
#include "io/conn_private.h"

bool input_hold_begin(Worker *worker, InputHold *hold) {
    Conn *conn = worker->loop->acting;
    if (!conn || (conn->codec && conn->codec->has_seen_end))
        return false;
    hold->conn = conn;
    list_push_back(&worker->loop->holds, &hold->link);
    worker->must_yield = true;
    return true;
}

void input_hold_end(InputHold *hold) {
    Conn *conn = hold->conn;
    list_remove(&hold->link);
    if (!conn || !conn->has_yielded || !conn_takes_input(conn))
        return;
    list_remove(&conn->read_link);
    conn_read_later(conn);
}

bool input_holds_have(const Conn *conn) {
    LIST_FOR_EACH(link, &conn->home->loop->holds) {
        if (CONTAINER_OF(link, InputHold, link)->conn == conn)
            return true;
    }
    return false;
}

void input_holds_forget(const Conn *conn) {
    LIST_FOR_EACH(link, &conn->home->loop->holds) {
        InputHold *hold = CONTAINER_OF(link, InputHold, link);
        if (hold->conn == conn)
            hold->conn = NULL;
    }
}
