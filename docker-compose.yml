# A whole cluster on this machine: docker compose up --build
# With Prometheus and Grafana beside it: docker compose --profile monitoring up --build
# Works with Compose v2 and with docker-compose 1.28 or later.
# docs/reference/deployment.md lists the variables. docs/install/compose.md says why the secret must be replaced.
#
# Docker's forwarded connections do not come from loopback, so the services need --allow-anonymous. Publish their
# ports on 127.0.0.1 only. The flag is in the commands, which deploy/secure.yml replaces.

x-kvorum: &kvorum
  image: ${KVORUM_IMAGE:-kvorum:dev}
  pull_policy: never
  depends_on:
    image: {condition: service_started}
  restart: unless-stopped
  stop_grace_period: 15s
  secrets: [cluster]
  # Compose recreates a container when a label changes, but not when only the file of a secret does.
  labels:
    org.kvorum.secret-file: ${KVORUM_SECRET_FILE:-./deploy/cluster.secret}
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

# The NATS KeyValue API at every node.
x-serves-nats-kv: &serves-nats-kv
  KVORUM_NODE_NATS_KV: "true"

# etcd's API at each of the three nodes.
x-speaks-etcd: &speaks-etcd
  <<: *serves-nats-kv
  KVORUM_NODE_ETCD_LISTEN: 0.0.0.0:2379

services:
  # Builds the image for all other services, and runs no container. Compose builds services in
  # parallel, which can fail if several of them produce the same tag.
  image:
    image: ${KVORUM_IMAGE:-kvorum:dev}
    pull_policy: never
    scale: 0
    build:
      context: .
      dockerfile: deploy/Dockerfile
      args:
        BUILDER_IMAGE: ${KVORUM_BUILDER_IMAGE:-golang:1.27-trixie}
        VERSION: ${KVORUM_VERSION:-}

  node-1:
    <<: *kvorum
    command:
      - /kvorum-node
      - --name=node-1
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --allow-anonymous
      - --route-listen=0.0.0.0:6222
      - --routes=node-2:6222,node-3:6222
      - --secret-file=/run/secrets/cluster
      - --metrics-listen=0.0.0.0:9100
    environment: *speaks-etcd
    ports: ["127.0.0.1:${KVORUM_PORT_1:-4222}:4222", "127.0.0.1:${KVORUM_ETCD_PORT_1:-}:2379"]
    volumes: ["node-1:/data"]
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "nats://127.0.0.1:4222", --node, node-1, --secret-file, /run/secrets/cluster]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 30s

  node-2:
    <<: *kvorum
    command:
      - /kvorum-node
      - --name=node-2
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --allow-anonymous
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-3:6222
      - --secret-file=/run/secrets/cluster
      - --metrics-listen=0.0.0.0:9100
    environment: *speaks-etcd
    ports: ["127.0.0.1:${KVORUM_PORT_2:-4223}:4222", "127.0.0.1:${KVORUM_ETCD_PORT_2:-}:2379"]
    volumes: ["node-2:/data"]
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "nats://127.0.0.1:4222", --node, node-2, --secret-file, /run/secrets/cluster]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 30s

  node-3:
    <<: *kvorum
    command:
      - /kvorum-node
      - --name=node-3
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --allow-anonymous
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-2:6222
      - --secret-file=/run/secrets/cluster
      - --metrics-listen=0.0.0.0:9100
    environment: *speaks-etcd
    ports: ["127.0.0.1:${KVORUM_PORT_3:-4224}:4222", "127.0.0.1:${KVORUM_ETCD_PORT_3:-}:2379"]
    volumes: ["node-3:/data"]
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "nats://127.0.0.1:4222", --node, node-3, --secret-file, /run/secrets/cluster]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 30s

  # Further nodes, as many as you like: KVORUM_MORE_NODES=2 docker compose up --detach
  more:
    <<: *kvorum
    scale: ${KVORUM_MORE_NODES:-0}
    # They must stop before the three nodes, because leaving the cluster takes a quorum.
    depends_on:
      node-1: {condition: service_started}
      node-2: {condition: service_started}
      node-3: {condition: service_started}
    command:
      - /kvorum-node
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --allow-anonymous
      - --leave-on-stop
      - --secret-file=/run/secrets/cluster
      - --metrics-listen=0.0.0.0:9100
    environment: *serves-nats-kv
    volumes: [/data]
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "nats://127.0.0.1:4222", --secret-file, /run/secrets/cluster]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 30s

  watch-1:
    <<: *kvorum
    command:
      - /kvorum-watch
      - --name=watch-1
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-2:6222,node-3:6222
      - --secret-file=/run/secrets/cluster
      - --metrics-listen=0.0.0.0:9100

  watch-2:
    <<: *kvorum
    command:
      - /kvorum-watch
      - --name=watch-2
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-2:6222,node-3:6222
      - --secret-file=/run/secrets/cluster
      - --metrics-listen=0.0.0.0:9100

  # etcd's API at one address, for etcdctl, clientv3 and whatever else speaks to etcd.
  etcd:
    <<: *kvorum
    command:
      - /kvorum-etcd
      - --nats=nats://node-1:4222,nats://node-2:4222,nats://node-3:4222
      - --listen=0.0.0.0:2379
      - --allow-anonymous
      - --secret-file=/run/secrets/cluster
      - --metrics-listen=0.0.0.0:9100
    ports: ["127.0.0.1:${KVORUM_ETCD_PORT:-2379}:2379"]
    healthcheck:
      test: [CMD, /kvorum-etcd, --check, "--listen=127.0.0.1:2379"]
      interval: 5s
      timeout: 5s
      retries: 3
      start_period: 30s

  # The web page, for browsers on this machine.
  console:
    <<: *kvorum
    command:
      - /kvorum-console
      - --nats=nats://node-1:4222,nats://node-2:4222,nats://node-3:4222
      - --listen=0.0.0.0:4280
      - --published-on-loopback
    ports: ["127.0.0.1:${KVORUM_CONSOLE_PORT:-4280}:4280"]
    secrets: []

  # docs/operate/monitoring.md
  prometheus:
    image: prom/prometheus:v3.15.1
    profiles: [monitoring]
    restart: unless-stopped
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    ports: ["127.0.0.1:${KVORUM_PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./deploy/monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/monitoring/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  # Everybody on this machine may look, and nobody can log in. All that it shows is in files.
  grafana:
    image: grafana/grafana:12.4.10
    profiles: [monitoring]
    restart: unless-stopped
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /kvorum/kvorum.json
    ports: ["127.0.0.1:${KVORUM_GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./deploy/monitoring/grafana/datasource.yml:/etc/grafana/provisioning/datasources/kvorum.yml:ro
      - ./deploy/monitoring/grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/kvorum.yml:ro
      - ./deploy/monitoring/grafana/kvorum.json:/kvorum/kvorum.json:ro

volumes:
  prometheus:
  node-1:
  node-2:
  node-3:

secrets:
  cluster:
    file: ${KVORUM_SECRET_FILE:-./deploy/cluster.secret}
