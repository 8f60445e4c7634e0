/* FormData: parses a multipart/form-data body as it arrives. It keeps the fields before the one
 * that is named "file", hands on the bytes of that one, and skips those behind it as S3 does. No
 * I/O. */
#pragma once

#include "front/s3/s3_fault.h"
#include "object/object.h"

enum {
    FORM_BYTES_BEFORE_FILE_MAX = 20 * 1024, /* more: MaxPostPreDataLengthExceededError */
    FORM_INSERTED_BYTES_MAX = 20 * 1024,    /* for all "${filename}"; more: the same */
    FORM_BYTES_AFTER_FILE_MAX = 64 * 1024,  /* more: MaxMessageLengthExceeded */
    FORM_FILENAME_BYTES_MAX = 1024,         /* more: InvalidArgument */
};

typedef struct FormData FormData;

/* The fields will lie in arena. out_form is set only without a fault. */
S3Fault form_data_new(Slice content_type, Arena *arena, FormData **out_form);
/* NULL-safe. */
void form_data_free(FormData *form);
/* Takes some bytes from *from and moves it on; call it until that is empty. out_file: bytes of the
 * file, maybe none, in *from or in the arena. The call that reaches the file has none. After a
 * fault the form may only be freed. */
S3Fault form_data_parse(FormData *form, Slice *from, Slice *out_file);
/* The input has ended. */
S3Fault form_data_end(const FormData *form);

bool form_data_has_reached_file(const FormData *form);
/* From then on, borrowed. Names are in lower case, a repeated field is one with commas between its
 * values, and "${filename}" is replaced. */
ObjectPairs form_data_fields(const FormData *form);
