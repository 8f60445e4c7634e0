#include "io/conn_progress.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>

void conn_check_progress(Conn *conn, int *queued_bytes) {
    const uint64_t due_ns = conn->home->now_ns + conn->write_deadline_ns;
    const int before = *queued_bytes;

    if (!timer_is_set(&conn->write_timer) || ioctl(conn->watch.fd, SIOCOUTQ, queued_bytes) != 0)
        *queued_bytes = 0;
    else if (*queued_bytes < before)
        timer_set(conn->home, &conn->write_timer, due_ns);
}
