/* Puts and gets of the chunks of one object. */
#pragma once

/* It only creates the bucket. */
void run_objstore(void);
void run_objput(void);
void run_objget(void);
