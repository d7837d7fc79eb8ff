#!/usr/bin/env python3
"""The MariaDB agent alone against real servers.

    agent-mysql.py PROGRAM [TEST...]"""
import os
import sys

import agents
import mariadbs
import mysql_copy
import mysql_flashback
import mysql_health
import mysql_received
import mysql_rights
import mysql_roles
import mysql_server
import mysql_sync

SUBJECTS = (mysql_copy, mysql_flashback, mysql_health, mysql_received, mysql_rights, mysql_roles, mysql_server,
            mysql_sync)

if __name__ == "__main__":
    if len(sys.argv) < 2 or os.geteuid() != 0:
        sys.exit(__doc__)
    with mariadbs.seed(sys.argv[1]):
        agents.main(__doc__, [test for subject in SUBJECTS for test in subject.TESTS], mariadbs.World)
