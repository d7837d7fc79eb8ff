<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>failoverd between nodes</short>
  <description>The API, clones of MariaDB, the member protocol and gossip. Allow it from the other nodes only.</description>
  <port port="4001" protocol="tcp"/>
  <port port="4444" protocol="tcp"/>
  <port port="7001" protocol="tcp"/>
  <port port="7946" protocol="tcp"/>
  <port port="7946" protocol="udp"/>
</service>
