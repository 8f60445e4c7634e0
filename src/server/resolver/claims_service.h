/* ClaimsService: the system account sends, reads and removes JWTs of accounts:
 * $SYS.REQ.CLAIMS.UPDATE, .DELETE, .LIST and .PACK, $SYS.REQ.ACCOUNT.<account>.CLAIMS.UPDATE and
 * .LOOKUP. */
#pragma once

#include "server/resolver/account_directory.h"
#include "server/system/services.h"

typedef struct ClaimsService ClaimsService;

/* Set-up, after the bus was made. All of it must live on. */
ClaimsService *claims_service_new(Worker *main, Services *services, AccountDirectory *directory,
                                  Options *const *options);
/* After the workers were joined and the buses freed. NULL-safe. */
void claims_service_free(ClaimsService *service);
