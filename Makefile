# Everything a developer runs. Needs Go and nothing else; the test targets say what
# they left out where more would be needed.

# Empty: the one in internal/svc/version.go. Programs print it with --version.
VERSION ?=
MODULE  := github.com/kvorum/kvorum
# The binaries.
PROGRAMS := ./tools/kvorum ./services/node/cmd/kvorum-node ./services/watch/cmd/kvorum-watch ./services/etcd/cmd/kvorum-etcd ./services/console/cmd/kvorum-console
COMPOSE  ?= $(shell docker compose version >/dev/null 2>&1 && echo docker compose || echo docker-compose)
# How long each fuzz target runs.
FUZZTIME ?= 1s
# How test-newest runs tests.
GOTEST ?= go test
# Where generated code goes; "make stale" compares with another place.
OUT ?= .

.DEFAULT_GOAL := help
.PHONY: help build dist release image notices vulncheck test test-lint test-integration test-system test-kubernetes test-race test-all stress cover test-release test-newest run up down modules lint lint-macos tidy stale generate docs docs-site fuzz sim mutants torture torture-slow soak race bench

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# gRPC's unused tracing links html/template, which stops the linker from removing unused methods: a fifth of a node.
BUILD := CGO_ENABLED=0 go build -buildvcs=auto -trimpath -tags grpcnotrace -ldflags "-s -w -X $(MODULE)/internal/svc.Version=$(VERSION)" -o bin/

build: ## static binaries in bin/
	$(BUILD) $(PROGRAMS)

dist: ## archives and packages for all systems in dist/
	cd tools/dist && GOWORK=off go run . --out ../../dist $(if $(VERSION),--version '$(VERSION)')

release: ## dist, the chart and bills of materials; needs Helm and Syft (make release TAG=v1.2.3 IMAGE=NAME)
	sh tools/dist/release.sh '$(TAG)' '$(IMAGE)'

image: ## the image for amd64 and arm64; needs Docker's buildx (make image IMAGE=NAME FLAGS=--push)
	docker buildx build --file deploy/Dockerfile --platform linux/amd64,linux/arm64 --provenance=mode=max --sbom=true \
		--tag '$(or $(IMAGE),kvorum:dev)' $(FLAGS) .

notices: ## THIRD_PARTY_NOTICES, after a change of the programs' dependencies
	@notices=$$(sh tools/dist/notices.sh $(PROGRAMS)) && printf '%s\n' "$$notices" >THIRD_PARTY_NOTICES

vulncheck: ## known vulnerabilities in the code that the programs and libraries call; needs the network
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./libs/... $(PROGRAMS)

run: build ## a cluster on this machine without Docker, data in ./data
	bin/kvorum dev --nodes 3 --data-dir ./data

up: ## the stack in containers
	$(if $(VERSION),KVORUM_VERSION='$(VERSION)') $(COMPOSE) up --build

down: ## stop the containers; the data stays
	$(COMPOSE) down

TESTS = FUZZTIME=$(FUZZTIME) sh tests/run.sh

test: ## unit tests, a short simulation and one real cluster; needs only Go. WITH adds tiers or phases to the run
	@$(TESTS) unit $(WITH)

test-lint: ## format, linter and the repository's rules
	@$(TESTS) lint

test-integration: ## clusters of real processes, etcd conformance, upgrades and simulation
	@$(TESTS) integration

test-system: ## containers, the rendered chart, disk faults and a short torture run; needs root and Docker
	@$(TESTS) system

test-kubernetes: build ## the chart with a real control plane and Helm from the PATH, as root; a release check
	@sh tests/kubernetes/e2e/run.sh $(FLAGS)

test-race: ## make race with a fixed seed
	@$(TESTS) race

# The tiers that CI runs beside the unit tests. The race detector is part of "changed".
SLOWER := lint integration system changed

test-all: ## as in CI; sh tests/run.sh -list names single phases
	@$(TESTS) unit $(SLOWER)

stress: TIME = 30m
stress: ## search for rare faults under load, with new seeds (make stress TIME=10m PHASES='torture releases')
	@$(TESTS) -time $(TIME) -seed $(SEED) $(PHASES)

cover: ## which statements the tests reach, also in real processes, in bin/cover (make cover PHASES=tests/cluster)
	@sh tests/cover.sh $(or $(PHASES),unit integration)

test-release: FUZZTIME = 5s
test-release: ## before a release: all tiers, system packages, Kubernetes, macOS, slow faults, the benchmark's tests, fuzzing, the Java and Rust examples
	@$(TESTS) unit $(filter-out changed,$(SLOWER)) race stress release

test-newest: ## the newest Go, nats-server, Badger, raft, grpc-go and NATS clients, in a temporary copy; needs the network, Python and npm
	@GOTEST='$(GOTEST)' sh tests/newest.sh

fuzz: ## every fuzz target for FUZZTIME (make fuzz FUZZTIME=1m)
	@FUZZTIME=$(FUZZTIME) sh tests/fuzz.sh

mutants: ## every planted mistake must be found (internal/testkit/sim/TRACK-RECORD.md)
	@$(TESTS) mutants

# One run takes TIME simulated seconds and a while of healing; SEED=0 draws one.
SEED ?= 0
RUNS ?= 100
TIME ?= 100

sim: ## simulations of whole clusters (make sim SEED=1 RUNS=2000 TIME=500)
	go run ./tools/sim --seed $(SEED) --runs $(RUNS) --time $(TIME)

# SEED as above; FAULTS are some kinds, separated by commas, and none are all.
torture: TIME = 5m
torture: ## real processes under faults, as root with all of them (make torture TIME=30m)
	go run ./tools/torture --time $(TIME) --seed $(SEED) --faults "$(FAULTS)"

torture-slow: ## each slow fault and a burst once, then two planted bugs that they must find; needs root
	sh tests/slow.sh $(SEED)

soak: TIME = 30m
soak: ## a month in half an hour: scaled-down lifetimes and sizes (make soak TIME=2m)
	go run ./tools/torture --soak --time $(TIME) --seed $(SEED) --faults "$(FAULTS)"

race: ## unit tests and real clusters with the race detector; needs a C compiler
	@$(TESTS) -seed $(SEED) race

NAME = performance

bench: ## a benchmark beside etcd (make bench NAME=quick); make bench NAME=list describes them all
	@$(MAKE) --no-print-directory -f tools/bench/benchmarks.mk $(NAME)

# make bench-quick is short for make bench NAME=quick.
bench-%:
	@$(MAKE) --no-print-directory -f tools/bench/benchmarks.mk $*

tidy: stale ## the repository's own rules, and generated code up to date
	go run ./tools/tidy

# The Go module proxy has the linter's source. With the module cache as the first proxy, only the first run needs the network.
LINTER = GOPROXY="file://$$(go env GOMODCACHE)/cache/download,$$(go env GOPROXY)" go run $(LINT_EXEC) github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0

# The tests compile at a low priority, at which a download's handshake can time out.
modules: ## download the Go modules that the tests and the linter need
	go mod download
	for module in tools/*/go.mod tests/*/go.mod; do GOWORK=off go -C "$$(dirname $$module)" mod download || exit 1; done
	out=$$(GOFLAGS=-n $(LINTER) 2>&1) || { echo "$$out"; exit 1; }

lint: ## golangci-lint; the first release's files, which .golangci.yml lists, get only go vet's checks
	@status=0; for module in go.mod tools/*/go.mod tests/*/go.mod; do \
		(cd "$$(dirname $$module)" && GOWORK=off $(LINTER) run) || status=1; done; \
	$(LINTER) run --build-tags failpoints ./libs/shared/failpoint ./tests/client || status=1; exit $$status

# These three linters report what only Linux uses.
lint-macos: LINT_EXEC = -exec 'env GOOS=darwin GOARCH=arm64'
lint-macos: ## the same for the product's module as macOS compiles it; a release check
	$(LINTER) run --disable unused,nolintlint,staticcheck

# The versions are part of the generated files. Debian 12 has this protoc
# (protobuf-compiler); the plugin comes with
# go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
generate: ## protobuf code; needs protoc 3.21.12 and protoc-gen-go v1.36.12
	protoc -I . --go_out=$(OUT) --go_opt=module=$(MODULE) libs/api/kvpb/*.proto internal/core/command/command.proto

docs: ## the generated references of commands and flags
	go run ./tools/man --markdown --out docs/reference

SITE    := bin/site
MERMAID := 13.0.0

docs-site: ## the manual as a site with search, in bin/site/html; needs Python and npm
	rm -rf $(SITE)/pages
	go run ./tools/site $(SITE)
	python3 -m venv $(SITE)/python
	$(SITE)/python/bin/pip install --quiet --disable-pip-version-check --requirement tools/site/requirements.txt
	cd $(SITE) && npm pack --silent --prefer-offline mermaid@$(MERMAID) && \
		tar -xzOf mermaid-$(MERMAID).tgz package/dist/mermaid.min.js >pages/mermaid.min.js
	cd $(SITE) && python/bin/zensical build --clean --strict
	@echo "to read it at http://127.0.0.1:8000, run: python3 -m http.server --bind 127.0.0.1 --directory $(SITE)/html"

# Fails if the generated code differs from what would be generated now, where
# the two generators are present in the right versions.
stale:
	@if [ "$$(protoc --version 2>/dev/null) $$(protoc-gen-go --version 2>/dev/null)" != "libprotoc 3.21.12 protoc-gen-go v1.36.12" ]; then \
		echo "protoc 3.21.12 or protoc-gen-go v1.36.12 is missing: generated code is not checked"; exit 0; fi; \
	out=$$(mktemp -d) && trap 'rm -rf "$$out"' EXIT && $(MAKE) --silent generate OUT="$$out" && \
	for f in $$(cd "$$out" && find . -name '*.pb.go'); do \
		cmp -s "$$f" "$$out/$$f" || { echo "$$f is stale: run make generate"; exit 1; }; done
