---
galaxy_info:
  author: failoverd maintainers
  description: A failoverd cluster for PostgreSQL, MariaDB or a virtual IP
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
