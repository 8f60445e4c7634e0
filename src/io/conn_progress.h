/* A socket becomes writable only when much of its buffer is free, and the buffer may have
 * megabytes. So a peer that reads slowly but steadily looks stalled to the write deadline. */
#pragma once

#include "io/conn.h"

/* Renews the write deadline if the socket's queue has shrunk since the last call. The owner calls
 * it several times per deadline, and keeps *queued_bytes, which begins as 0. */
void conn_check_progress(Conn *conn, int *queued_bytes);
