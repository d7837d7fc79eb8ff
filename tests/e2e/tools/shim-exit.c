/* Keeps a postmaster from freeing its shared memory for as long as the file $SHIM_EXIT_HELD exists. */
#include <stdlib.h>
#include <sys/shm.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { LOOK_USEC = 10000 };

int shmdt(const void *shmaddr)
{
        const char *path = getenv("SHIM_EXIT_HELD");

        while (path && access(path, F_OK) == 0)
                usleep(LOOK_USEC);
        return (int)syscall(SYS_shmdt, shmaddr);
}
