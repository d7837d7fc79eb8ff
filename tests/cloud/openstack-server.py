"""Runs keystone or neutron on SQLite, without any agent or message bus: NAME CONFIGURATION PORT. For Debian's Python,
with the packages of unpack-openstack.sh in its path."""

import os
import sys
import unittest.mock
import wsgiref.simple_server


def keystone(configuration):
    os.environ["OS_KEYSTONE_CONFIG_FILES"] = configuration
    from keystone.cmd import bootstrap
    from keystone.common import sql
    from keystone.server import wsgi
    application = wsgi.initialize_public_application()
    with sql.session_for_write() as session:
        sql.ModelBase.metadata.create_all(session.get_bind())
    with unittest.mock.patch.object(bootstrap.backends, "load_backends"):  # they are loaded
        first = bootstrap.Bootstrapper()
    first.admin_username = first.admin_password = first.project_name = first.admin_role_name = "admin"
    first.service_name, first.region_id = "keystone", "one"
    first.public_url = first.internal_url = "http://127.0.0.1:5000/v3"
    first.bootstrap()
    return application


def neutron(configuration):
    from neutron.common import config
    from neutron.db.migration.models import head
    from neutron_lib.db import api
    config.register_common_config_options()
    config.init(["--config-file", configuration])
    config.setup_logging()
    head.get_metadata().create_all(api.CONTEXT_WRITER.get_engine())  # the migrations are not for SQLite
    return config.load_paste_app("neutron")


def main():
    name, configuration, port = sys.argv[1:]
    del sys.argv[1:]
    application = {"keystone": keystone, "neutron": neutron}[name](configuration)
    wsgiref.simple_server.WSGIServer.request_queue_size = 128
    wsgiref.simple_server.make_server("127.0.0.1", int(port), application).serve_forever()


if __name__ == "__main__":
    main()
