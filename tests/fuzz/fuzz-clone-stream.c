/* Any bytes as the parts of a clone of MariaDB. Each part that arrives is exactly what was sent. For libFuzzer. */
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actions/mysql/jobs/rejoin/rejoin.h"
#include "election/base/cleanup.h"
#include "election/base/memory.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t n)
{
        _cleanup_(freep) struct transfer_part *part = must_alloc(1, sizeof(*part));
        struct reader sent = reader_of(bytes, n);
        struct transfer t;
        int fds[2];

        require(socketpair(AF_UNIX, SOCK_STREAM, 0, fds) == 0);
        require(send(fds[1], bytes, n, MSG_DONTWAIT) >= 0); /* as much as fits */
        require(close(fds[1]) == 0);
        t = (struct transfer){ .fd = fds[0] };
        while (transfer_receive(&t, part) == 0) {
                require(reader_get_u8(&sent) == part->type);
                require(reader_get_u32(&sent) == part->n && part->bytes[part->n] == '\0');
                for (size_t i = 0; i < part->n; i++)
                        require(reader_get_u8(&sent) == (uint8_t)part->bytes[i]);
                require(!sent.failed);
        }
        transfer_done(&t);
        return 0;
}
