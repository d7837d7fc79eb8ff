/* Closing a descriptor whose close() blocks, as that of a packet socket does. */
#pragma once

/* Takes @fd, which must have nothing left to write. Blocks only if no thread can be started. */
void close_aside(int fd);
