/* IndexCipher: reads an encrypted index file. The file is mapped like any other, and a look-up
 * decrypts the block that it needs into a small cache of its thread. Private to index_file/. */
#pragma once

#include "store/index_file/index_file_format.h"

typedef struct IndexCipher IndexCipher;

/* ERR_CORRUPT, ERR_IO, ERR_VERSION; ERR_DENIED: cipher (may be NULL) is not the file's. Blocking.
 */
MUST_CHECK Status index_cipher_open(DiskFile *file, const Cipher *cipher, IndexCipher **out_cipher);
/* NULL-safe. */
void index_cipher_free(IndexCipher *cipher);

/* Decrypts, in place, the bytes that the file has in that range. Any thread. */
void index_cipher_decrypt(IndexCipher *cipher, char *bytes, IndexFileSection range);

/* The decrypted bytes of a range of the mapped file, with INDEX_FILE_SLACK behind them. They are
 * good until this thread reads that kind of section again, of any file. Any thread. */
const char *index_cipher_read(IndexCipher *cipher, const char *mapped, IndexFileSectionKind kind,
                              IndexFileSection range);
