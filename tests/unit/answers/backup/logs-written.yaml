case: a member with the binary log enabled
probe: swarmbook.components.backup.logs:position_probe
arguments: [c0ffee]
answer: |2
  said
   now	1900000000
   on	1
   log	/var/lib/galera/data/binlog
   seen	41234-41234-813
   written	9-9-4,123456-41234-3,41234-41234-812
   wsrep_cluster_state_uuid	a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef
  oldest
   binlog.000004	[41234-41234-700]
  unlogged
gives: {"on": true, cluster_uuid: a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef, source: 41234-41234, number: 812, folder: /var/lib/galera/data, now: 1900000000, used: 813, oldest: 700, replicated_gtids: 9-9-4, unlogged: 0}
