<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>failoverd API</short>
  <description>For failoverctl, load balancers and monitoring.</description>
  <port port="4001" protocol="tcp"/>
</service>
