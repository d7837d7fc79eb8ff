"""An application with its driver's default settings: client.py postgres|mariadb CONNECTION STATEMENT...

Each statement gets a connection and a thread, which repeats it and reconnects after an error. Client.java does the
same with JDBC. Each line of output is "ok" or "error", the number of the thread, and the monotonic time in seconds."""

import importlib
import os
import sys
import threading
import time

PAUSE = 0.02


def connect_postgres(dsn):
    connection = importlib.import_module("psycopg2").connect(dsn)
    connection.autocommit = True
    return connection


def connect_mariadb(host):
    return importlib.import_module("MySQLdb").connect(host=host, user="app", database="test", autocommit=True)


def work(number, connect, statement):
    connection = None
    while True:
        try:
            connection = connection or connect()
            connection.cursor().execute(statement)
            result = "ok"
        except Exception:
            connection, result = None, "error"
        os.write(1, ("%s %d %.6f\n" % (result, number, time.monotonic())).encode())
        time.sleep(PAUSE)


def main(driver, where, *statements):
    connect = {"postgres": connect_postgres, "mariadb": connect_mariadb}[driver]
    for number, statement in enumerate(statements):
        threading.Thread(target=work, args=(number, lambda: connect(where), statement)).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
