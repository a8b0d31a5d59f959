# Three nodes for development, without TLS. deploy/site/run/kubernetes.md has the steps.
# Other containers use node1:7400 and node1:9092. This machine uses 127.0.0.1:7400 and 127.0.0.1:9092.
name: cairn

x-node: &node
  image: localhost/cairn:latest
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 45s
  # Without TLS, the console answers only on loopback, and to a container the host's browser is not there. So each node
  # has a relay. Another container that shared the node's network would be cut off when the node restarts.
  command: [sh, -c, "socat TCP-LISTEN:19404,fork,reuseaddr TCP:127.0.0.1:9404 2>/dev/null & exec cairn-container-start"]
  read_only: true
  tmpfs: ["/tmp:mode=1777"] # the working directory
  cap_drop: [ALL]
  healthcheck:
    test: [CMD, cairn, topic, list, --bootstrap, "unix:/var/lib/cairn/admin.sock"]
    interval: 5s
    start_period: 60s

x-environment: &environment
  CAIRND_INSECURE: "true"
  CAIRND_CLUSTER_SEEDS: 1@node1:7500,2@node2:7500,3@node3:7500
  CAIRND_PEER_LISTEN: 0.0.0.0:7500
  CAIRND_LISTENERS: client@0.0.0.0:7400,hostclient@0.0.0.0:17400
  CAIRND_KAFKA_LISTENERS: kafka@0.0.0.0:9092,hostkafka@0.0.0.0:19092
  CAIRND_HTTP_LISTEN: 0.0.0.0:9404

services:
  node1:
    <<: *node
    build: # for all services, if the image is missing or with "up --build"
      context: ..
      dockerfile: deploy/Dockerfile
      args:
        BASE: ${CAIRN_BASE_IMAGE:-debian:13}
    environment:
      <<: *environment
      CAIRND_NODE_ID: "1"
      CAIRND_ADVERTISED_LISTENERS: client@node1:7400,kafka@node1:9092,hostclient@127.0.0.1:7400,hostkafka@127.0.0.1:9092
    ports: ["127.0.0.1:7400:17400", "127.0.0.1:9092:19092"]
    volumes: ["node1:/var/lib/cairn"]
  node2:
    <<: *node
    environment:
      <<: *environment
      CAIRND_NODE_ID: "2"
      CAIRND_ADVERTISED_LISTENERS: client@node2:7400,kafka@node2:9092,hostclient@127.0.0.1:7401,hostkafka@127.0.0.1:9093
    ports: ["127.0.0.1:7401:17400", "127.0.0.1:9093:19092", "127.0.0.1:9405:19404"]
    volumes: ["node2:/var/lib/cairn"]
  node3:
    <<: *node
    environment:
      <<: *environment
      CAIRND_NODE_ID: "3"
      CAIRND_ADVERTISED_LISTENERS: client@node3:7400,kafka@node3:9092,hostclient@127.0.0.1:7402,hostkafka@127.0.0.1:9094
    ports: ["127.0.0.1:7402:17400", "127.0.0.1:9094:19092", "127.0.0.1:9406:19404"]
    volumes: ["node3:/var/lib/cairn"]
  console: # publishes node1's console, and looks up the node's address for each connection
    <<: *node
    depends_on: [node1]
    tmpfs: [/var/lib/cairn] # or each "down" would leave an anonymous volume behind
    command: [socat, "TCP-LISTEN:19404,fork,reuseaddr", "TCP:node1:19404"]
    ports: ["127.0.0.1:9404:19404"]
    healthcheck:
      test: [CMD, socat, /dev/null, "TCP:127.0.0.1:19404"]
      interval: 5s

volumes:
  node1:
  node2:
  node3:
