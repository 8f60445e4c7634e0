/* Puts and gets of the chunks of one object. */
#pragma once

void run_objput(void);
void run_objget(void);
