/* The XML of lifecycle rules. */
#pragma once

#include "base/rand.h"
#include "front/s3/s3_fault.h"
#include "front/s3/s3_xml.h"
#include "stream/config/lifecycle_rules.h"

/* Also checks them. root may be NULL. They lie in arena and in the tree. A rule without an ID gets
 * a random one. */
S3Fault lifecycle_from_xml(const XmlElement *root, Arena *arena, Rand *rand,
                           LifecycleRules *out_rules);
void lifecycle_write_xml(Buf *out, const LifecycleRules *rules);
