#include "front/s3/s3_error.h"

static const struct {
    const char *code, *message;
    unsigned status;
} ERRORS[S3_ERRORS] = {
#define S3_ERROR(code, status, message) [S3_##code] = {#code, message, status},
#include "front/s3/s3_error.def"
#undef S3_ERROR
};

const char *s3_error_code(S3Error error) {
    return ERRORS[error].code;
}

unsigned s3_error_status(S3Error error) {
    return ERRORS[error].status;
}

const char *s3_error_message(S3Error error) {
    return ERRORS[error].message;
}
