/*
 * The compression of gossip: LZW with literals of 8 bits and codes of 9 to 12, least significant
 * bit first, as in GIF (Welch 1984).
 */
#pragma once

#include "election/gossip/gossip.h"

/* Appends the compressed @bytes to @b: the same ones that serf would write. */
void lzw_pack(struct raw bytes, struct buffer *b);

/*
 * Appends what @packed stands for to @b. Returns 0, -EBADMSG, or -E2BIG if it would be more than
 * @n_max bytes; what was appended until then stays.
 */
int lzw_unpack(struct raw packed, size_t n_max, struct buffer *b);
