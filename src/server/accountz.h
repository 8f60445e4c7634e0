/* /accountz: the accounts, or one of them. */
#pragma once

#include "server/varz.h"

/* facts must live on. */
void accountz_add_page(Pages *pages, const VarzFacts *facts);
