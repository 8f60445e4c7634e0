/* The texts of the files that `holdwater init` writes. Equal settings give equal texts, which is
 * how a later run tells whether a file was edited. */
#pragma once

#include "command/init/settings.h"

typedef struct OperatorFile {
    const char *name;
    void (*write)(Buf *out, const InitSettings *settings);
} OperatorFile;

/* Ends with a NULL name. */
extern const OperatorFile OPERATOR_FILES[];

/* operator/common.conf, before the operator writes to it. */
extern const char TEMPLATE_COMMON[];

void template_write_config(Buf *out, const InitSettings *settings, size_t host_at);
void template_write_backup(Buf *out, const InitSettings *settings);
void template_write_settings(Buf *out, const InitSettings *settings);
void template_write_region_context(Buf *out, const InitSettings *settings, Slice region);
/* "east,west" */
void template_write_regions(Buf *out, const InitSettings *settings);
/* As a text in a configuration. */
void template_write_quoted(Buf *out, Slice value);
/* As one word of a shell command. */
void template_write_word(Buf *out, Slice text);
