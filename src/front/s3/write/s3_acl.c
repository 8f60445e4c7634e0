/* The one ACL that buckets and objects have: the owner has full control (s3_attributes.h). */
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"

static bool has_text(const XmlElement *parent, const char *name, Slice text) {
    const XmlElement *child = xml_child(parent, name);
    return child && slice_equal(slice_trim(child->text), text);
}

bool s3_check_acl_document(S3Request *request, const XmlElement *root) {
    const XmlElement *list = xml_child(root, "AccessControlList");
    if (!list || !slice_equal(root->name, LIT("AccessControlPolicy"))) {
        s3_fail(request, S3_MalformedXML,
                "The body must be an AccessControlPolicy with an AccessControlList.");
        return false;
    }
    bool is_private =
        list->first != NULL &&
        (!xml_child(root, "Owner") || has_text(xml_child(root, "Owner"), "ID", request->owner));
    for (const XmlElement *grant = list->first; grant && is_private; grant = grant->next)
        is_private = has_text(xml_child(grant, "Grantee"), "ID", request->owner) &&
                     has_text(grant, "Permission", LIT("FULL_CONTROL"));
    if (!is_private)
        s3_refuse(request, LIT("An ACL other than FULL_CONTROL for the owner"));
    return is_private;
}

void s3_respond_private_acl(S3Request *request) {
    Buf xml = {0};
    buf_append_lit(&xml, "<AccessControlPolicy" S3_XMLNS ">");
    xml_add_owner(&xml, "Owner", request->owner);
    buf_append_lit(&xml, "<AccessControlList><Grant><Grantee "
                         "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" "
                         "xsi:type=\"CanonicalUser\">");
    xml_add_text(&xml, "ID", request->owner);
    xml_add_text(&xml, "DisplayName", request->owner);
    buf_append_lit(&xml, "</Grantee><Permission>FULL_CONTROL</Permission></Grant>"
                         "</AccessControlList></AccessControlPolicy>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}
