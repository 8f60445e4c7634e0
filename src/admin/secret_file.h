/* SecretFile: a new file that takes the place of standard output, and that only its owner can read.
 * Unlike a shell's ">", it never replaces another file. The functions set errno when they fail, and
 * do nothing with a zeroed SecretFile. */
#pragma once

typedef struct SecretFile {
    const char *path; /* borrowed; NULL: there is no file */
    int fd;
    bool is_finished;
} SecretFile;

bool secret_file_create(SecretFile *file, const char *path);
/* Standard output goes to the file from now on. */
bool secret_file_take_output(const SecretFile *file);
/* Makes the file durable. Flush standard output first. */
bool secret_file_finish(SecretFile *file);
/* Removes the file unless it is finished. */
void secret_file_close(SecretFile *file);
