#include "io/folder_claim.h"

#include <fcntl.h>
#include <unistd.h>

/* A folder takes only shared locks, so each takes one and then looks for another. */
Status folder_claim(const char *path, uint64_t purpose, int *out_claim) {
    struct flock own = {.l_type = F_RDLCK, .l_start = (off_t)(purpose % INT32_MAX), .l_len = 1};
    struct flock other = own;
    other.l_type = F_WRLCK;
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return ERR_IO;
    Status status = ERR_IO;
    if (fcntl(fd, F_OFD_SETLK, &own) == 0 && fcntl(fd, F_OFD_GETLK, &other) == 0)
        status = other.l_type == F_UNLCK ? OK : ERR_BUSY;
    if (status == OK)
        *out_claim = fd;
    else
        folder_release(fd);
    return status;
}

void folder_release(int claim) {
    (void)close(claim);
}
