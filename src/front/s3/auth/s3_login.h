/* S3Login: who sends the requests of a connection. Each request is authenticated on its own,
 * against the credentials that are in force then. The login keeps the last user and signing key, so
 * that the next request of the same user costs only a few hashes. It has its own copy of the user's
 * permissions, so a reload does not change or free anything that a request uses. */
#pragma once

#include "front/s3/s3_request.h"

typedef struct S3Login S3Login;
typedef void S3LoginDone(S3Request *request);

/* Checks the signature in the headers or the URL, and fills in access and owner.
 * Makes connection->login if there is none. Calls done once: inside this call, or later if an
 * account or a policy has to be fetched or a stored key confirmed. If the login is refused, it has
 * failed the request before, and access.user is NULL. */
void s3_login_check(S3Request *request, S3LoginDone *done);
/* This works like s3_login_check for the fields of a form, whose names are in lower case and which
 * live as long as the request. */
void s3_login_check_form(S3Request *request, ObjectPairs fields, S3LoginDone *done);
/* For the service: what a login has waited for is known. Harmless if none waits. */
void s3_login_resume(struct S3Connection *connection);
/* When a request ends, after its operation's on_end: done is not called any more. NULL-safe. */
void s3_login_end(S3Login *login);
/* After the connection's last request has ended. NULL-safe. */
void s3_login_free(S3Login *login);

/* The access key of a request that is logged in; empty without a signature. */
Slice s3_login_key_id(const S3Request *request);

/* For CORS, where a request has no valid login: the account of the access key that its URL or
 * Authorization header names. The signature is not checked. NULL: it names no known key. */
Account *s3_login_claimed_account(const S3Request *request);
/* That of requests without a signature; NULL: they are refused. */
Account *s3_login_anonymous_account(const S3Request *request);
/* True: no secret protects the login, and the request comes from a web page of another origin.
 * It must be refused unless a CORS rule of the bucket allows it. */
bool s3_login_needs_cors_rule(const S3Request *request);
#define S3_FOREIGN_ORIGIN                                                                          \
    "Without a secret key, web pages of other origins are refused unless a CORS rule of "          \
    "the bucket allows them."
