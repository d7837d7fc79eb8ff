/* failoverd-mysql: the agent of one MariaDB or MySQL server (docs/design/agent-protocol.md). */
#include <string.h>

#include "actions/mysql/observer.h"
#include "actions/mysql/server.h"

int main(int argc, char **argv)
{
        if (argc == 2 && strcmp(argv[1], "observe") == 0)
                return observer_main();
        return agent_main(&mysql, argc, argv);
}
