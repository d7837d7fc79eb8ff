# The README and the manual are installed into one folder, so their links have to change.
s,](docs/,](,g
s,](\.\./README\.md,](README.md,g
s,](\.\./conf/failoverd\.conf),](failoverd.conf.sample),g
s,](LICENSE),](/usr/share/common-licenses/Apache-2.0),g
