# The benchmarks of "make bench NAME=...", which runs this file in the repository's root.
#
# ROWS are patterns, for example put/* or watch-*, REPEAT is how often all of it,
# FLAGS are more of tools/bench's (go run . --help), for example
# make bench ROWS=put/64 FLAGS='--profiles ../../bin/bench/profiles' for CPU profiles.
#
# The benchmarks with $(PAIRED) keep all clusters running, and alternate ROUNDS short runs of each. They also run the
# BASELINE: the previous release, a folder with programs, or nothing.
ROWS   ?=
REPEAT ?= 3
FLAGS  ?=
ROUNDS ?= 15
BASELINE ?= previous
PAIRED  = --baseline '$(BASELINE)' --repeat $(REPEAT) --rounds $(ROUNDS) --time 500ms --quiet 1s
RESULTS := ../../bin/bench
PAGES   := results
SUMMARY := ../../docs/benchmarks/README.md

.PHONY: list build performance gateway counter listing rates uploads nats-kv backup large curves latency tail connections memory light zones failover restart degraded growth clients quick

list:
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

build:
	@$(MAKE) build

performance backup rates uploads nats-kv connections quick: REPEAT = 1
performance: ## beside etcd and JetStream, in tools/bench/results/performance.md, in 22 minutes (make bench ROWS='put/*,get/*' REPEAT=3)
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --repeat $(REPEAT) --json $(RESULTS)/report.json \
		$(if $(ROWS),--rows '$(ROWS)' --markdown $(RESULTS)/performance.md,--markdown $(PAGES)/performance.md --goals GOALS.md) $(FLAGS)

GATEWAY_ROWS := put/1,put/64,compare-and-put/64,get/64,get-serializable/64,txn-4/64,range-100/64,watch-latency/1,watch-*/100,watch-create/1000,lease-keepalive/64

gateway: ## the etcd gateway beside etcd, with etcd's clients
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows '$(GATEWAY_ROWS)' --systems gateway-inside,gateway,etcd --watchers 1,100,1000 --keys 10000 \
		--profiles $(RESULTS)/profiles --profile-rows put/64,compare-and-put/64,get/64,watch-latency/1 --repeat $(REPEAT) --markdown $(RESULTS)/gateway.md $(FLAGS)

counter: SYSTEMS = stock,js-always,etcd
counter: ## additions to one key from 64 stock clients, beside puts, JetStream's synced counter and etcd's compare-and-set loop, in 2 minutes
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows 'counter-*/64' --systems $(SYSTEMS) --keys 1000 --aging 0 --quiet 1s \
		--repeat $(REPEAT) --markdown $(RESULTS)/counter.md $(FLAGS)

listing: SYSTEMS = stock,gateway-inside,etcd
listing: ## CPU time and memory to list 3,000 keys with and without values of 4 kB, beside etcd, in 3 minutes
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows 'listing/*' --systems $(SYSTEMS) --repeat $(REPEAT) --markdown $(RESULTS)/listing.md $(FLAGS)

rates: SYSTEMS = stock,gateway-inside,etcd
rates: ## latency of random arrivals at 300 and 1,000 per second, beside etcd and the previous release, in 5 minutes (ROWS='put-rate/*')
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows '$(or $(ROWS),*-rate/*)' --rates 300,1000 --systems $(SYSTEMS) --keys 1000 --aging 0 \
		$(PAIRED) --markdown $(RESULTS)/rates.md $(FLAGS)

uploads: SYSTEMS = gateway-inside,etcd
uploads: ## puts of 100 kB with etcd's client, beside etcd and the previous release, in 2 minutes
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows uploads-fairness/24 --systems $(SYSTEMS) $(PAIRED) --time 250ms --markdown $(RESULTS)/uploads.md $(FLAGS)

NATS_KV_ROWS := connections-put/*,connections-get-serializable/*

nats-kv: ## 3 and 64 KeyValue clients, beside JetStream with synced writes and the previous release, in 2 minutes
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows '$(or $(ROWS),$(NATS_KV_ROWS))' --connections 3/3,64/64 \
		--systems nats-kv,js-always --keys 10000 $(PAIRED) --markdown $(RESULTS)/nats-kv.md $(FLAGS)

KEYS ?= 1000000

backup: ## backup, restore and disk space beside etcd, for a million keys, in tools/bench/results/backup.md, in 4 minutes (KEYS=10000000)
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows 'backup/*' --systems kvorum,etcd --keys $(KEYS) --aging 0 --time 10s --quiet 10s \
		--row-timeout 1h --repeat $(REPEAT) --json $(RESULTS)/backup.json --markdown $(if $(filter 1000000,$(KEYS)),$(PAGES),$(RESULTS))/backup.md $(FLAGS)

GB ?= 20

large: build ## a store of 20 GB under load: joins, maintenance, a backup, a restart; needs 95 GB of disk (make bench NAME=large GB=2)
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run ./large --bin ../../bin --dir $(RESULTS) --gigabytes $(GB) --keys $(or $(LARGE_KEYS),0) \
		--markdown $(RESULTS)/large.md $(FLAGS)

SYSTEMS ?= kvorum,etcd

CURVE_ROWS := curve-clients/*,curve-values/*,curve-keys/*,curve-nodes/*

curves: REPEAT = 1
curves: ## charts beside etcd, in tools/bench/results/curves.md, in 10 minutes (make bench NAME=curves REPEAT=3)
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows '$(or $(ROWS),$(CURVE_ROWS))' --systems $(SYSTEMS) --keys 10000 --time 4s --quiet 2s \
		--repeat $(REPEAT) --json $(RESULTS)/curves.json --charts $(PAGES) --markdown $(PAGES)/curves.md $(FLAGS)

# Lone requests and 100, 1,000 and 10,000 per second. The benchmark tail has the distance of 2 ms.
LATENCY_ROWS := latency-*/0.5ms/all/[l1]*,latency-*/30ms/*/[l1]*

latency tail: SYSTEMS = kvorum-zones,etcd
latency: REPEAT = 1
latency: ## random arrivals at simulated distances beside etcd, in tools/bench/results/latency.md, in 6 minutes (FLAGS='--traces DIR')
	mkdir -p bin/bench
	cd tools/bench && GOWORK=off go run . --rows '$(or $(ROWS),$(LATENCY_ROWS))' --systems $(SYSTEMS) --keys 10000 --quiet 2s \
		--repeat $(REPEAT) --json $(RESULTS)/latency.json --charts $(PAGES) --markdown $(PAGES)/latency.md $(FLAGS)

# Measures the section of docs/benchmarks/README.md that has the target's name, and replaces it.
# All its figures and goals are in bin/bench/NAME.md.
BENCH_SECTION = mkdir -p bin/bench && cd tools/bench && GOWORK=off go run . --section $@ --summary $(SUMMARY) \
	$(if $(ROWS),--rows '$(ROWS)') --systems $(SYSTEMS) --repeat $(REPEAT) --json $(RESULTS)/$@.json --markdown $(RESULTS)/$@.md

connections: SYSTEMS = stock,gateway-inside,etcd
connections: ## 1 to 1,000 stock clients beside etcd, bare NATS and the previous release, in 12 minutes
	$(BENCH_SECTION) $(PAIRED) $(FLAGS)

memory: SYSTEMS = stock,gateway-inside,etcd
memory: ## a node's memory and CPU time with a small store, idle and under load, beside etcd, in 6 minutes
	$(BENCH_SECTION) --keys 10000 --time 10s --quiet 10s $(FLAGS)

light: SYSTEMS = gateway-inside,etcd
light: ## the cluster's CPU time when idle, and at 50 and 500 requests per second, beside etcd, in 4 minutes
	$(BENCH_SECTION) --keys 1000 --time 5s $(FLAGS)

tail: ## p50 and p99 at a distance of 2 ms beside etcd, as the median of three runs of 30 s, in 34 minutes
	$(BENCH_SECTION) --keys 10000 --time 30s $(FLAGS)

zones: SYSTEMS = kvorum-zones,kvorum,etcd
zones: ## put to watcher at a distance of 30 ms, with and without a fan-out per zone, beside etcd, in 4 minutes
	$(BENCH_SECTION) --keys 10000 --aging 0 --time 5s $(FLAGS)

failover: SYSTEMS = stock,kvorum,etcd
failover: ## what nats.go and the Go client see of a stopped, killed, hung or isolated leader, beside etcd, in 10 minutes
	$(BENCH_SECTION) --keys 10000 $(FLAGS)

restart: SYSTEMS = stock,js-always,etcd
restart: ## what nats.go sees of a rolling restart, beside JetStream and etcd, in 5 minutes
	$(BENCH_SECTION) --keys 10000 $(FLAGS)

degraded: ## slow links, disks and processors beside etcd, in tools/bench/results/degraded.md, in 7 minutes; needs root (ROWS='disk-*,link-all/900ms')
	cd tools/bench && GOWORK=off go run . degraded \
		$(if $(ROWS),--rows '$(ROWS)',--markdown $(PAGES)/degraded.md --summary $(SUMMARY)) $(FLAGS)

growth: ## commands, requests, pages and listing calls at two sizes, the worst in tools/bench/results/growth.md, in 10 minutes (ROWS='kvorum log*')
	$(if $(ROWS),[ -d bin/bench/packages ] ||) sh tests/conformance/install.sh bin/bench/packages >/dev/null
	cd tools/bench && GOWORK=off go run . growth --packages $(RESULTS)/packages \
		$(if $(ROWS),--rows '$(ROWS)',--markdown $(PAGES)/growth.md) $(FLAGS)

clients: build ## the Python and TypeScript packages beside their NATS libraries and etcd clients, in 3 minutes; needs etcd
	sh tests/conformance/bench.sh install bin/bench/clients
	sh tests/conformance/bench.sh run bin/bench/clients

quick: ## puts of 1, 3, 12 and 64 stock clients beside the previous release, in a minute (BASELINE=DIR)
	cd tools/bench && GOWORK=off go run . --rows '$(or $(ROWS),connections-put/*)' --connections 1/1,3/3,12/12,64/64 --systems stock \
		--keys 10000 --aging 0 $(PAIRED) --time 350ms $(FLAGS)
