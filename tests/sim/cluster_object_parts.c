/* The server's check of a completion, for parts of any size: 5 MiB would make seeds slow. It is
 * linked before the server's libraries. */
#include "object/upload/upload_record.h"

#undef UPLOAD_PART_BYTES_MIN
#define UPLOAD_PART_BYTES_MIN 1
#include "object/upload/completion_check.c"
