#include "front/s3/bucket/s3_cors.h"

#include "front/s3/auth/s3_login.h"
#include "front/s3/bucket/cors_rules.h"
#include "front/s3/s3_options.h"
#include "object/bucket/bucket_ops.h"

/* Accounts with a bucket of one name that are asked for a request without a login. */
enum { CORS_ACCOUNTS_MAX = 16 };

typedef struct S3Cors {
    BucketOp op;
    S3Request *request;
    void (*then)(S3Request *request);
    ObjectAccess access;
    Account *accounts[CORS_ACCOUNTS_MAX]; /* whose buckets may allow it; asked from the end */
    size_t account_count;
    Slice origin, method, headers;
    CorsMatch match;
    bool is_unsure; /* the rules of a bucket could not be read */
    bool has_added_vary, has_added_rule;
} S3Cors;

static Slice header_or(const S3Request *request, Slice name, Slice usual) {
    const Slice *value = s3_header(request, name);
    return value ? *value : usual;
}

/* Buckets of several accounts may have one name, and a preflight has no signature. A presigned URL
 * names its key. Another request without an Authorization header would be the no_auth_user's.
 * For the rest, any bucket of that name may allow it: the request that follows needs a signature,
 * and only the rules of the signer's bucket let the page read the response. */
static void choose_accounts(S3Cors *cors) {
    const S3Request *request = cors->request;
    JetStream *js = request->home->jetstream;
    const Slice bucket = request->access.bucket;
    Account *account = request->access.account;

    if (!account)
        account = s3_login_claimed_account(request);
    if (!account && !cors_names_header(cors->headers, LIT("authorization"))) {
        Account *anonymous = s3_login_anonymous_account(request);
        account = anonymous && bucket_is_known(js, anonymous, bucket) ? anonymous : NULL;
    }
    cors->account_count = 0;
    if (account) {
        cors->accounts[cors->account_count++] = account;
        return;
    }
    for (size_t i = 0;
         i < bus_account_count(request->home->bus) && cors->account_count < CORS_ACCOUNTS_MAX; i++)
        if (bucket_is_known(js, bus_account(request->home->bus, i), bucket))
            cors->accounts[cors->account_count++] = bus_account(request->home->bus, i);
}

static void add_list(S3Request *request, Slice name, CorsTexts texts) {
    Buf list = {0};
    for (size_t i = 0; i < texts.len; i++)
        buf_printf(&list, "%s%.*s", i ? ", " : "", SLICE_ARG(texts.at[i]));
    if (list.len)
        s3_add_lasting_header(request, name, buf_slice(&list));
    buf_done(&list);
}

static void add_rule(const S3Cors *cors) {
    S3Request *request = cors->request;
    const CorsRule *rule = cors->match.rule;

    s3_add_lasting_header(request, LIT("Access-Control-Allow-Origin"),
                          cors->match.is_for_any_origin ? LIT("*") : cors->origin);
    if (!cors->match.is_for_any_origin)
        s3_add_lasting_header(request, LIT("Access-Control-Allow-Credentials"), LIT("true"));
    add_list(request, LIT("Access-Control-Allow-Methods"), rule->methods);
    if (cors->headers.len)
        s3_add_lasting_header(request, LIT("Access-Control-Allow-Headers"), cors->headers);
    add_list(request, LIT("Access-Control-Expose-Headers"), rule->exposed);
    if (rule->max_age_s.len)
        s3_add_lasting_header(request, LIT("Access-Control-Max-Age"), rule->max_age_s);
}

static void ask_next(S3Cors *cors) {
    if (!cors->match.rule && cors->account_count > 0) {
        cors->access.account = cors->accounts[--cors->account_count];
        bucket_peek(&cors->op);
        return;
    }
    if (!cors->has_added_vary)
        s3_add_lasting_header(
            cors->request, LIT("Vary"),
            LIT("Origin, Access-Control-Request-Headers, Access-Control-Request-Method"));
    if (cors->match.rule && !cors->has_added_rule)
        add_rule(cors);
    cors->has_added_vary = true;
    cors->has_added_rule |= cors->match.rule != NULL;
    cors->then(cors->request);
}

/* The rule for buckets that have none. */
static CorsRules configured_rules(const S3Request *request) {
    static Slice methods[] = {LIT("GET"), LIT("HEAD"), LIT("PUT"), LIT("POST"), LIT("DELETE")};
    static Slice any = LIT("*"), etag = LIT("ETag");
    CorsRule *rule = arena_alloc(request->arena, sizeof *rule);

    *rule =
        (CorsRule){.origins = {request->options->cors_origins, request->options->cors_origin_count},
                   .methods = {methods, sizeof methods / sizeof methods[0]},
                   .headers = {&any, 1},
                   .exposed = {&etag, 1}};
    return (CorsRules){rule, 1};
}

/* json: the bucket's rules; empty if it has none, or does not exist. */
static void match_rules(S3Cors *cors, Slice json) {
    const CorsRules rules = json.len ? cors_rules_from_json(json, cors->request->arena)
                                     : configured_rules(cors->request);
    cors->match = cors_rules_match(rules, cors->origin, cors->method, cors->headers);
}

static void on_rules(BucketOp *op, ObjectResult result) {
    S3Cors *cors = CONTAINER_OF(op, S3Cors, op);

    cors->is_unsure |= result.status == OBJECT_NOT_DONE;
    if (result.status == OBJECT_OK)
        match_rules(cors, op->info.settings[BUCKET_CORS]);
    else if (result.status == OBJECT_NO_BUCKET)
        match_rules(cors, (Slice){0});
    ask_next(cors);
}

/* As in S3, the two headers of a preflight count on other requests too. No page can set them. */
void s3_cors_begin(S3Request *request, void (*then)(S3Request *request)) {
    static const Slice methods[] = {[S3_GET] = LIT("GET"),       [S3_HEAD] = LIT("HEAD"),
                                    [S3_PUT] = LIT("PUT"),       [S3_POST] = LIT("POST"),
                                    [S3_DELETE] = LIT("DELETE"), [S3_OPTIONS] = LIT("OPTIONS")};

    if (!request->cors)
        request->cors = arena_zalloc(request->arena, sizeof(S3Cors));
    S3Cors *cors = request->cors;
    bucket_op_end(&cors->op);
    cors->op = (BucketOp){.access = &cors->access, .arena = request->arena, .done = on_rules};
    cors->request = request;
    cors->then = then;
    cors->access = (ObjectAccess){.js = request->home->jetstream, .bucket = request->access.bucket};
    cors->origin = header_or(request, LIT("origin"), (Slice){0});
    cors->method =
        header_or(request, LIT("access-control-request-method"), methods[request->method]);
    cors->headers = header_or(request, LIT("access-control-request-headers"), (Slice){0});
    cors->match = (CorsMatch){0};
    choose_accounts(cors);
    if (cors->account_count == 0)
        match_rules(cors, (Slice){0});
    ask_next(cors);
}

bool s3_cors_is_allowed(const S3Request *request) {
    return request->cors && request->cors->match.rule;
}

void s3_cors_end(S3Request *request) {
    if (request->cors)
        bucket_op_end(&request->cors->op);
}

static void answer_preflight(S3Request *request) {
    if (s3_cors_is_allowed(request))
        s3_respond(request, 200);
    else
        s3_fail(request, request->cors->is_unsure ? S3_SlowDown : S3_AccessForbidden, NULL);
}

void s3_cors_preflight(S3Request *request) {
    if (header_or(request, LIT("origin"), (Slice){0}).len == 0)
        s3_fail(request, S3_BadRequest, "A preflight needs an Origin header.");
    else if (!cors_is_method(header_or(request, LIT("access-control-request-method"), (Slice){0})))
        s3_fail(request, S3_BadRequest,
                "Access-Control-Request-Method must be GET, HEAD, PUT, POST or DELETE.");
    else
        s3_cors_begin(request, answer_preflight);
}
