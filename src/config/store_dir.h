/* StoreDir: where JetStream keeps its data.
 *
 * - With store_dir X: X/jetstream, or X itself when the store lies there (after a restore).
 * - Without, as nats-server: $TMPDIR/nats/jetstream, or one beside it when another server has that.
 * - Without, as holdwater: $XDG_DATA_HOME/holdwater, else /var/lib/holdwater for root and
 *   ~/.local/share/holdwater for others. */
#pragma once

#include "base/buf.h"
#include "config/options.h"

/* Appends the directory; *out_is_temporary when data may be lost with a restart of the machine. */
void store_dir_choose(const Options *options, bool is_nats_server, Buf *out_path,
                      bool *out_is_temporary);

/* The ones beside a temporary directory that is taken: that of a server with a port of its own,
 * which finds it again when it starts again, and a private one. */
void store_dir_of_port(const char *taken, uint16_t port, Buf *out_path);
void store_dir_of_process(const char *taken, Buf *out_path);
