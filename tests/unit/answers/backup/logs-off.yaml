case: a member with the binary log disabled
probe: swarmbook.components.backup.logs:position_probe
arguments: [c0ffee]
answer: |2
  said
   on	0
   log	
   seen	a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef:812
   written	
   wsrep_cluster_state_uuid	a2b41c1f-eb0e-11f1-a2f1-c32ad2c7a1ef
gives: {"on": false, cluster_uuid: "", source: "", number: 0, folder: ""}
