#include "front/s3/s3_minio.h"

#include "base/mem.h"
#include "front/s3/auth/signature.h"
#include "front/s3/s3_connection.h"
#include "front/s3/s3_route.h"
#include "front/s3/s3_service.h"
#include "monitor/page.h"

/* Travels to the main worker, which serves /healthz, and back. */
typedef struct Probe {
    Mail mail;
    Page page;
    Pages *pages;
    Worker *origin;
    S3Request *request; /* only origin touches it. NULL: it has ended */
} Probe;

/* "May this server be taken away?" MinIO says no with 412. */
static bool is_for_maintenance(const S3Request *request) {
    return slice_equal(signature_value(request->parameters, LIT("maintenance")), LIT("true"));
}

static void on_returned(Worker *here, Mail *mail) {
    Probe *probe = CONTAINER_OF(mail, Probe, mail);
    S3Request *request = probe->request;
    const unsigned status = probe->page.status;

    mem_free(probe);
    if (!request)
        return;
    request->ops = NULL;
    s3_respond(request, status != 200 && is_for_maintenance(request) ? 412 : status);
}

static void on_page(Page *page) {
    Probe *probe = CONTAINER_OF(page, Probe, page);

    buf_done(&page->body);
    probe->mail.arrive = on_returned;
    worker_post(page->home, probe->origin, &probe->mail);
}

static void on_main(Worker *main, Mail *mail) {
    Probe *probe = CONTAINER_OF(mail, Probe, mail);
    const bool is_served = pages_serve(probe->pages, LIT("/healthz"), &probe->page);

    ASSERT(is_served);
}

static void on_end(S3Request *request) {
    ((Probe *)request->state)->request = NULL;
}

static Slice healthz_query(const S3Request *request) {
    if (!slice_starts_with(request->key, LIT("health/cluster")))
        return LIT("js-server-only=true");
    return is_for_maintenance(request) ? LIT("js-settled=true") : LIT("");
}

static void check_health(S3Request *request) {
    static const S3RequestOps ops = {.on_end = on_end};
    Worker *home = request->home, *main = home->all[home->count];
    Probe *probe = request->state = mem_alloc(sizeof *probe);

    *probe = (Probe){.mail.arrive = on_main,
                     .page = {.home = main, .query = healthz_query(request), .done = on_page},
                     .pages = request->connection->service->pages,
                     .origin = home,
                     .request = request};
    request->ops = &ops;
    worker_post(home, main, &probe->mail);
}

static void refuse_admin(S3Request *request) {
    s3_fail(request, S3_NotImplemented,
            "MinIO's admin API is not implemented. Manage access keys with `holdwater key`, users "
            "in the configuration, and a bucket's size with `nats stream edit --max-bytes`.");
}

static void refuse_watch(S3Request *request) {
    s3_fail(request, S3_NotImplemented,
            "ListenBucketNotification is not implemented. Use `nats object watch`.");
}

static bool is_unsigned(const S3Request *request) {
    Signature signature;
    return !signature_parse(request, 0, &signature).error && signature.version == SIGNATURE_NONE;
}

const S3Operation *s3_minio_operation(const S3Request *request) {
    static const S3Operation health = {"MinioHealth", .start = check_health},
                             admin = {"MinioAdmin", .start = refuse_admin},
                             watch = {"ListenBucketNotification", .start = refuse_watch};

    if (request->method == S3_GET && request->key.len == 0 && s3_parameter(request, LIT("events")))
        return &watch;
    if (request->is_virtual_hosted || !slice_equal(request->bucket, LIT("minio")))
        return NULL;
    if (s3_list_has("admin/v3/* admin/v4/*", request->key))
        return &admin;
    const bool is_probe =
        s3_is_read(request) &&
        s3_list_has("health/live health/ready health/cluster health/cluster/read", request->key);
    return is_probe && is_unsigned(request) ? &health : NULL;
}
