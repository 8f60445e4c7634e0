/* What an operator who manages keys is warned of. On the meta leader. */
#pragma once

#include "catalog/catalog.h"
#include "catalog/keys/stored_key.h"

/* Adds "warnings", a list of sentences, to a JSON object. granted: a key whose grants were just
 * set, or NULL. */
void key_warnings_write(const Catalog *catalog, const StoredKey *granted, Buf *out);
