/* $JS.API.HW.S3KEY.CREATE, .LIST and .REVOKE, for users of the system account.
 *
 * A new secret is encrypted to a one-time xkey of the request, so that no subscriber, advisory or
 * trace has it. A request that is repeated with the same xkey gets the same key. */
#pragma once

#include "jetstream/call/call.h"
#include "jetstream/catalog/keys/stored_key.h"

/* On any worker; each takes call. */
void key_api_on_create(ApiCall *call);
void key_api_on_list(ApiCall *call);
void key_api_on_revoke(ApiCall *call);

/* Takes call, which has created key. */
void key_api_answer_created(ApiCall *call, const StoredKey *key);
