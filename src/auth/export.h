/* Export: what an account offers to others, and what it asks of them, as plain data from a
 * configuration file or an account's token. */
#pragma once

#include <stdint.h>

#include "bus/import.h"
#include "proto/subject_tree.h"

typedef struct Revocation {
    Slice key;       /* of a user, or of an importing account; "*": everybody */
    int64_t until_s; /* tokens issued until then */
} Revocation;

typedef struct ExportOptions {
    Slice subject;
    bool is_service;
    /* Who may import it; the first that is set decides. None: everybody. */
    int64_t account_position; /* the token of the subject, from 1, that is the importer's name */
    bool needs_activation;
    Slice *accounts;
    size_t account_count;
    Revocation *revocations; /* of activations */
    size_t revocation_count;
    bool allows_trace; /* this and the next: of a service */
    ServiceTerms terms;
} ExportOptions;

/* An activation token that was found to be for its import: account, kind and subject. */
typedef struct Activation {
    Slice issuer; /* the exporter or one of its signing keys; empty: there is no token */
    int64_t issued_s, not_before_s, expires_s;
} Activation;

typedef struct ImportOptions {
    Slice account;
    Slice remote, local; /* proto/renaming.h */
    bool is_service;
    bool is_shared;    /* of a service */
    bool allows_trace; /* of a stream */
    Activation activation;
} ImportOptions;

typedef struct ExportList {
    ExportOptions *at;
    size_t count;
} ExportList;

typedef struct ImportList {
    ImportOptions *at;
    size_t count;
} ImportList;

/* The export that decides about an import: of those that cover its subject, the narrowest. NULL:
 * there is none. */
const ExportOptions *exports_find(ExportList exports, bool is_service, Slice subject);

/* Zero-initialised is empty; exports_find_indexed fills it. */
typedef struct ExportIndex {
    SubjectTree subjects;
    size_t count;
} ExportIndex;

/* The index speeds up many questions to one list, which may grow between them. */
const ExportOptions *exports_find_indexed(ExportList exports, ExportIndex *index, bool is_service,
                                          Slice subject);
void export_index_done(ExportIndex *index);

/* Whether the account of that name may have the import now. The caller knows the exporter's keys:
 * it checks the activation's issuer. */
bool export_admits(const ExportOptions *export, Slice importer, const ImportOptions *import,
                   int64_t now_s);

/* Whether account_position is 0 or names a star. */
bool export_has_valid_position(const ExportOptions *export);

/* The local name of a stream that is imported with a prefix, in arena. */
Slice import_prefixed(Slice prefix, Slice subject, Arena *arena);
