/* Damage to the files of the store on the simulated disk of the machine that is entered. */
#pragma once

typedef void FileHarm(const char *path);

/* Keeps a copy of all files, in the place of the one before. */
void files_back_up(void);
void files_put_back(void);
/* After files_put_back: they are as old as they were, like those of a snapshot of the disk. */
void files_put_back_births(void);
void files_forget_backup(void);

/* Flips bits in one byte or in one sector. */
void file_rot(const char *path);
/* Anywhere in what was written. */
void file_cut(const char *path);
void file_lose(const char *path);
/* One of these; or zeroes some sectors, or puts back one file of the backup. */
void file_harm_somehow(const char *path);
/* Harms one file, or several. Each kind of file is as likely. */
void files_damage(FileHarm *harm);
/* Hands each file to harm, except KEY. */
void files_harm_all(FileHarm *harm);
