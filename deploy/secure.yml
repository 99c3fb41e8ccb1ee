# The cluster of docker-compose.yml with TLS, users and a secret of its own:
#
#   export COMPOSE_FILE=docker-compose.yml:deploy/secure.yml
#   docker compose up --build
#
# Certificates, the cluster's secret and root's password are made at the first start, in
# the volume "certs", and renewed at each start when they end within 30 days. All containers
# can read all of it, also the CA's key: this is for one machine that you trust.
# docs/operate/security.md tells how to connect.

x-once: &once
  image: ${KVORUM_IMAGE:-kvorum:dev}
  pull_policy: never
  depends_on:
    image: {condition: service_started}
  restart: "no"
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-after-certs: &after-certs
  certs: {condition: service_completed_successfully}

services:
  # All nodes and fan-outs share a certificate, as they share a machine.
  certs:
    <<: *once
    command:
      - /kvorum
      - cert
      - ensure
      - --dir=/data
      - --host=node-1,node-2,node-3,etcd,localhost,127.0.0.1
      - node=node
      - gateway=etcd
      - secret=cluster
      - secret=root
    # The image's /data belongs to the user that the containers run as, and so does a new
    # volume that is first mounted there.
    volumes: ["certs:/data"]

  users:
    <<: *once
    restart: on-failure:5
    command:
      - /kvorum
      - auth
      - enable
      - --server=tls://node-1:4222,tls://node-2:4222,tls://node-3:4222
      - --secret-file=/certs/cluster.secret
      - --ca-file=/certs/ca.crt
      - --password-file=/certs/root.secret
    volumes: ["certs:/certs:ro"]
    depends_on:
      node-1: {condition: service_healthy}
      node-2: {condition: service_healthy}
      node-3: {condition: service_healthy}

  node-1:
    command:
      - /kvorum-node
      - --name=node-1
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --route-listen=0.0.0.0:6222
      - --routes=node-2:6222,node-3:6222
      - &secret --secret-file=/certs/cluster.secret
      - &metrics --metrics-listen=0.0.0.0:9100
      - &cert --cert-file=/certs/node.crt
      - &key --key-file=/certs/node.key
      - &ca --ca-file=/certs/ca.crt
    volumes: ["certs:/certs:ro"]
    depends_on: *after-certs
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "tls://127.0.0.1:4222", --node, node-1, *secret, *ca]

  node-2:
    command:
      - /kvorum-node
      - --name=node-2
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-3:6222
      - *secret
      - *metrics
      - *cert
      - *key
      - *ca
    volumes: ["certs:/certs:ro"]
    depends_on: *after-certs
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "tls://127.0.0.1:4222", --node, node-2, *secret, *ca]

  node-3:
    command:
      - /kvorum-node
      - --name=node-3
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-2:6222
      - *secret
      - *metrics
      - *cert
      - *key
      - *ca
    volumes: ["certs:/certs:ro"]
    depends_on: *after-certs
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "tls://127.0.0.1:4222", --node, node-3, *secret, *ca]

  # Their addresses are in no certificate, so clients stay with the three nodes.
  more:
    command:
      - /kvorum-node
      - --peers=node-1=node-1:7000,node-2=node-2:7000,node-3=node-3:7000
      - --data-dir=/data
      - --listen=0.0.0.0:4222
      - --leave-on-stop
      - *secret
      - *metrics
      - *cert
      - *key
      - *ca
    volumes: ["certs:/certs:ro"]
    depends_on: *after-certs
    healthcheck:
      test: [CMD, /kvorum, status, --check, --server, "tls://127.0.0.1:4222", *secret, *ca]

  watch-1:
    command:
      - /kvorum-watch
      - --name=watch-1
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-2:6222,node-3:6222
      - *secret
      - *metrics
      - *cert
      - *key
      - *ca
    volumes: ["certs:/certs:ro"]
    depends_on: *after-certs

  watch-2:
    command:
      - /kvorum-watch
      - --name=watch-2
      - --route-listen=0.0.0.0:6222
      - --routes=node-1:6222,node-2:6222,node-3:6222
      - *secret
      - *metrics
      - *cert
      - *key
      - *ca
    volumes: ["certs:/certs:ro"]
    depends_on: *after-certs

  etcd:
    command:
      - /kvorum-etcd
      - --nats=tls://node-1:4222,tls://node-2:4222,tls://node-3:4222
      - --nats-ca-file=/certs/ca.crt
      - --listen=0.0.0.0:2379
      - *secret
      - *metrics
      - &etcd-cert --cert-file=/certs/etcd.crt
      - --key-file=/certs/etcd.key
      - *ca
    volumes: ["certs:/certs:ro"]
    depends_on: *after-certs
    healthcheck:
      test: [CMD, /kvorum-etcd, --check, "--listen=127.0.0.1:2379", *etcd-cert]

  console:
    command:
      - /kvorum-console
      - --nats=tls://node-1:4222,tls://node-2:4222,tls://node-3:4222
      - --nats-ca-file=/certs/ca.crt
      - --listen=0.0.0.0:4280
      - --published-on-loopback
    volumes: ["certs:/certs:ro"]
    # `up --wait` fails if a service exits that no other one waits for.
    depends_on:
      <<: *after-certs
      users: {condition: service_completed_successfully}

volumes:
  certs:
