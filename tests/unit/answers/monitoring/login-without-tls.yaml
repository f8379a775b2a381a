case: a login that does not require TLS is treated as missing
probe: swarmbook.phases.monitoring.access:account_probe
arguments: [galera_sw1]
answer: |
  container
   0123456789ab
  login
   {"access":0,"plugin":"mysql_native_password","authentication_string":"*6BB4837EB74329105EE4568DDA7DC67ED2CA2AD9","ssl_type":0}
   whole
gives: {container: 0123456789ab, hash: "", node: ""}
