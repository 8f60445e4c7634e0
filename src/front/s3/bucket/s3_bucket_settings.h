/* The operations on a bucket's tags and CORS rules. */
#pragma once

#include "front/s3/s3_request.h"
#include "front/s3/s3_xml.h"

void s3_get_bucket_cors(S3Request *request);
void s3_put_bucket_cors(S3Request *request);
void s3_delete_bucket_cors(S3Request *request);

void s3_get_bucket_tagging(S3Request *request);
void s3_put_bucket_tagging(S3Request *request);
void s3_delete_bucket_tagging(S3Request *request);

/* The setting for the <Tag> children of an element, in the request's arena. False: it has failed
 * the request. */
bool s3_read_bucket_tags(S3Request *request, const XmlElement *parent, Slice *out_setting);
