/* The groups of the streams whose backups are off. A deleted one stays among them for a while,
 * since the log still has its records. On the catalog's worker. */
#pragma once

#include "catalog/catalog.h"

struct Asset;

/* The JSON is that of a stream's config in the log. Any thread may call this. */
bool stored_config_has_backups_off(Slice json);
/* The asset is new, or its config is. */
void catalog_note_backup_setting(Catalog *catalog, const struct Asset *asset);
/* Appends each as a u32. There are none while a release that cannot read such backups may come
 * back. Returns how many of them exist. */
size_t catalog_write_left_out(const Catalog *catalog, Buf *out);
