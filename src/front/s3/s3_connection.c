/* Until the port speaks HTTP, it closes each connection at once. */
#include "front/s3/s3_connection.h"

#include <unistd.h>

#include "io/conn_codec.h"

S3Connection *s3_connection_open(S3Service *service, int fd, ConnCodec *codec) {
    conn_codec_free(codec);
    (void)close(fd);
    return NULL;
}

void s3_connection_close_when_idle(S3Connection *connection) {
}
void s3_connection_refuse(S3Connection *connection, S3Error error, const char *message) {
}
void s3_connection_close(S3Connection *connection) {
}
void s3_connection_free(S3Connection *connection) {
}
