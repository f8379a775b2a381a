case: the writer's container is healthy; the reader's is missing, and another process uses its port
probe: swarmbook.phases.endpoint.step:_containers_probe
arguments:
- params: {endpoint_reader_port: 3308}
answer: |
  writer
   Up 3 minutes (healthy)
  taken
   LISTEN 0 128 0.0.0.0:3308 0.0.0.0:* users:(("nc",pid=7,fd=3))
gives: [{writer: healthy}, 'LISTEN 0 128 0.0.0.0:3308 0.0.0.0:* users:(("nc",pid=7,fd=3))']
