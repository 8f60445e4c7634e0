/* Damage to the files of the store on the simulated disk of the machine that is entered. */
#pragma once

typedef void FileHarm(const char *path);

/* Flips bits in one byte or in one sector. */
void file_rot(const char *path);
/* Anywhere in what was written. */
void file_cut(const char *path);
void file_lose(const char *path);
/* Rots it, cuts it or removes it. */
void file_harm_somehow(const char *path);
/* Harms one file, or several. Each kind of file is as likely. */
void files_damage(FileHarm *harm);
/* Hands each file to harm, except KEY. */
void files_harm_all(FileHarm *harm);
