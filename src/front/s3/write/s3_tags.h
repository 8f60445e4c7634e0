/* The <Tagging> document of objects and buckets. */
#pragma once

#include "front/s3/s3_request.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/tag_rules.h"

/* root may be NULL. The tags lie in the request's arena. False: it has failed the request. */
bool s3_read_tag_set(S3Request *request, const XmlElement *root, size_t tags_max, ObjectPairs *out);
void s3_respond_tag_set(S3Request *request, ObjectPairs tags);
