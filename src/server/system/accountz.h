/* /accountz: the accounts, or one of them. */
#pragma once

#include "server/system/varz.h"

/* facts must live on. */
void accountz_add_page(Pages *pages, const VarzFacts *facts);
/* Whether the account has a JWT, and that has expired. */
bool accountz_is_expired(const Options *options, Slice name);
/* The name in the account's JWT; without one, name. Borrowed from options or name. */
Slice accountz_name_tag(const Options *options, Slice name);
