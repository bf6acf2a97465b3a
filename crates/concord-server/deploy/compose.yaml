# Three nodes on one machine: see ../docs/containers.md.
name: concord

x-node: &node
  image: concord-server
  pull_policy: never
  environment:
    # This list stays the same when nodes are added.
    CONCORD_INITIAL_MEMBERS: concord-0,concord-1,concord-2
    # Set this after the first start, from `redis-cli cluster id`: no node then founds a second cluster.
    CONCORD_CLUSTER_ID: ""
    # The number of nodes on this machine, which divides the default memory limit.
    CONCORD_MEMORY_SHARES: "3"
    CONCORD_PASSWORD_FILE: /run/secrets/password
  secrets: [password]
  read_only: true
  cap_drop: [ALL]
  restart: unless-stopped
  stop_grace_period: 30s

# Each host name must equal the name of its service, by which the other nodes reach it.
services:
  concord-0:
    <<: *node
    hostname: concord-0
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data-0:/data"]
  concord-1:
    <<: *node
    hostname: concord-1
    ports: ["127.0.0.1:6380:6379"]
    volumes: ["data-1:/data"]
  concord-2:
    <<: *node
    hostname: concord-2
    ports: ["127.0.0.1:6381:6379"]
    volumes: ["data-2:/data"]

volumes:
  data-0:
  data-1:
  data-2:

secrets:
  password:
    file: secrets/password
