/* The records of multipart uploads (object/upload/upload_record.h) are messages on subjects that
 * begin with this prefix. The journal knows them too, as they belong to bulk work. */
#pragma once

#define UPLOAD_SUBJECT_PREFIX "$HW.U."
