/* ObjectRight: what a request wants to do with a bucket or one of its objects. */
#pragma once

typedef enum ObjectRight {
    /* The actions of bucket policies. Those for one version follow from ObjectAccess.version. */
    MAY_GET,
    MAY_GET_VERSION,
    MAY_GET_TAGS,
    MAY_GET_VERSION_TAGS,
    MAY_PUT,
    MAY_PUT_TAGS,
    MAY_PUT_VERSION_TAGS,
    MAY_DELETE,
    MAY_DELETE_VERSION,
    MAY_DELETE_TAGS,
    MAY_DELETE_VERSION_TAGS,
    MAY_ABORT_UPLOAD,
    MAY_LIST_PARTS,
    MAY_LIST,
    MAY_LIST_VERSIONS,
    MAY_LIST_UPLOADS,
    MAY_GET_LOCATION,

    /* No policy grants these. */
    MAY_READ,  /* anything in the bucket, and its settings */
    MAY_WRITE, /* anything about that object; without a name, about any object */
    MAY_CREATE_BUCKET,
    MAY_DELETE_BUCKET,
    MAY_CONFIGURE_BUCKET,
    MAY_LIST_BUCKETS,
    MAY_SEE_BUCKET, /* in that list */
} ObjectRight;
