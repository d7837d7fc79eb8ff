/* failoverd-postgres: the agent of one PostgreSQL server (docs/design/agent-protocol.md). */
#include "actions/postgres/server.h"

int main(int argc, char **argv)
{
        return agent_main(&postgres, argc, argv);
}
