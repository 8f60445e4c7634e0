/* The end of a multipart upload: by its completion, an abort, or upload_timeout. */
#pragma once

#include "object/upload/upload_session.h"

/* Steps of request: purges the messages of its upload, but for the chunks of the object that
 * it has made. The head goes last, so a removal that breaks off can be repeated. */
void upload_remove(UploadRequest *request, RequestThen *then);
