#include "front/s3/bucket/s3_lifecycle.h"

#include "front/s3/bucket/lifecycle_xml.h"
#include "front/s3/bucket/s3_bucket_request.h"
#include "stream/config/versioning.h"

#define USUAL_TRANSITION_MINIMUM LIT("all_storage_classes_128K")

/* It has no effect without transitions, but Terraform waits until it reads it back. */
static void add_transition_header(S3Request *request, const LifecycleRules *rules) {
    s3_add_header(request, LIT(S3_TRANSITION_HEADER),
                  rules->transition_minimum.len ? rules->transition_minimum
                                                : USUAL_TRANSITION_MINIMUM);
}

static void respond_rules(S3Request *request, const BucketInfo *info) {
    const Slice json = info->settings[BUCKET_LIFECYCLE];
    LifecycleRules rules;
    Buf xml = {0};
    if (json.len == 0) {
        s3_fail(request, S3_NoSuchLifecycleConfiguration, NULL);
    } else if (lifecycle_rules_parse(json, request->arena, &rules).why) {
        s3_fail(request, S3_InternalError,
                "The stored lifecycle rules are invalid. Put them again.");
    } else {
        lifecycle_write_xml(&xml, &rules);
        add_transition_header(request, &rules);
        s3_respond_xml(request, buf_slice(&xml));
        buf_done(&xml);
    }
}

void s3_get_bucket_lifecycle(S3Request *request) {
    s3_read_bucket(request, respond_rules);
}

static void put_rules(S3Request *request, const XmlElement *root) {
    const Slice *minimum = s3_header(request, LIT(S3_TRANSITION_HEADER));
    LifecycleRules rules;
    Buf json = {0};
    if (!s3_passes(request, lifecycle_from_xml(root, request->arena, &request->home->rand, &rules)))
        return;
    if (minimum && slice_equal(*minimum, LIT("varies_by_storage_class"))) {
        rules.transition_minimum = *minimum;
    } else if (minimum && !slice_equal(*minimum, USUAL_TRANSITION_MINIMUM)) {
        s3_fail(request, S3_InvalidRequest, "The value of " S3_TRANSITION_HEADER " is unknown.");
        return;
    }
    lifecycle_rules_write(&json, &rules);
    add_transition_header(request, &rules);
    if (json.len > LIFECYCLE_JSON_BYTES_MAX)
        s3_fail(request, S3_MaxMessageLengthExceeded,
                "The lifecycle rules are longer than 120 KiB.");
    else
        s3_configure_bucket(request, BUCKET_LIFECYCLE, arena_copy(request->arena, buf_slice(&json)),
                            200);
    buf_done(&json);
}

void s3_put_bucket_lifecycle(S3Request *request) {
    s3_read_setting(request, put_rules);
}

void s3_delete_bucket_lifecycle(S3Request *request) {
    s3_configure_bucket(request, BUCKET_LIFECYCLE, (Slice){0}, 204);
}

/* ---- versioning ---- */

static void respond_versioning(S3Request *request, const BucketInfo *info) {
    Buf xml = {0};
    buf_append_lit(&xml, "<VersioningConfiguration" S3_XMLNS ">");
    if (versioning_parse(info->settings[BUCKET_VERSIONING]) != VERSIONING_OFF)
        xml_add_text(&xml, "Status", info->settings[BUCKET_VERSIONING]);
    buf_append_lit(&xml, "</VersioningConfiguration>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}

void s3_get_bucket_versioning(S3Request *request) {
    s3_read_bucket(request, respond_versioning);
}

static S3Fault check_versioning(const XmlElement *root) {
    const XmlElement *status = xml_child(root, "Status"), *mfa = xml_child(root, "MfaDelete");
    if (!root || !slice_equal(root->name, LIT("VersioningConfiguration")))
        return s3_fault(S3_MalformedXML, "The body must be a VersioningConfiguration.");
    for (const XmlElement *child = root->first; child; child = child->next)
        if (child != status && child != mfa)
            return (S3Fault){S3_MalformedXML, "This element is unknown or repeated", child->name};
    if (mfa && !slice_equal(slice_trim(mfa->text), LIT("Disabled")))
        return s3_fault(S3_NotImplemented, "MFA delete");
    if (!status)
        return s3_fault(S3_IllegalVersioningConfigurationException, NULL);
    if (versioning_parse(slice_trim(status->text)) == VERSIONING_OFF)
        return s3_fault(S3_MalformedXML, "The Status must be Enabled or Suspended.");
    return S3_NO_FAULT;
}

static void put_versioning(S3Request *request, const XmlElement *root) {
    if (s3_passes(request, check_versioning(root)))
        s3_configure_bucket(request, BUCKET_VERSIONING, slice_trim(xml_child(root, "Status")->text),
                            200);
}

void s3_put_bucket_versioning(S3Request *request) {
    s3_read_setting(request, put_versioning);
}
