/* The options with which a command opens or makes a store, without a server around it. */
#pragma once

#include "stream/config/jetstream_options.h"

/* The result borrows key, which may be empty. */
JetStreamOptions offline_options(CipherKind cipher, Slice key);
