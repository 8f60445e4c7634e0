/* Completes the config of a create or update with all that the server or an operator has added to
 * the stream: its settings (config/settings.h), and the fields that go with them. An application
 * that sends yesterday's config then asks for the stream as it is. */
#pragma once

#include "catalog/catalog_private.h"

/* Before the config is checked. existing: NULL for a new stream. */
void kept_config_complete(const ApiCall *call, const Asset *existing, StreamConfig *config);
/* This logs that a request which asked for fewer replicas gets those of its completed config. It
 * does so for the stream's creation, and for its first such update. existing: NULL for a creation.
 */
void kept_config_log_replicas(const ApiCall *call, Asset *existing, int64_t asked,
                              const StreamConfig *config);
/* This works like kept_config_complete for a copy of old in which one setting was changed. */
void kept_config_complete_one(const ApiCall *call, const StreamConfig *old, StreamConfig *config);
/* Whether a completed and checked create asks for the existing stream. It logs what a declared
 * bucket lacks of it. */
bool kept_config_is_as_created(const ApiCall *call, const StreamConfig *old,
                               const StreamConfig *config);
