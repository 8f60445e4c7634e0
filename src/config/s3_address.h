/* What the address of a backup target in S3 may look like, for the configuration and the client. */
#pragma once

#include "base/slice.h"

/* These return what is wrong, or NULL. The text repeats nothing, as a URL may hold a secret. */
const char *s3_address_check_target(Slice to);
const char *s3_address_check_endpoint(Slice endpoint);
/* Both, unless `to` is a folder. */
const char *s3_address_check(Slice to, Slice endpoint);

/* "host:port" */
Slice s3_address_host(Slice endpoint);
/* Not empty, and of letters, digits and these signs. */
bool s3_address_is_word(Slice text, const char *signs);
