/* Users that may subscribe to nothing. On the client port no reply reaches them, so they cannot
 * read, whatever they may publish. Through S3 they read only what an allow rule names, and
 * through Redis nothing. */
#pragma once

#include "auth/auth.h"

bool user_is_send_only(const AuthUser *user);
/* False: pattern is a request that reads, and no rule that allows it spells out that request or its
 * bucket. */
bool send_only_may_request(const SubjectRules *publish, Slice pattern);
