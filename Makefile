# Everything one can do here. `make help` lists it; `make demo` and `make test` are all that a newcomer needs.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# What scripts/setup.sh installed comes first.
export PATH := $(CURDIR)/build/tools/bin:$(CURDIR)/.venv/bin:$(PATH)

PYTHON := .venv/bin/python
WHEEL := $(PYTHON) -m pip wheel -q --disable-pip-version-check --no-deps --no-build-isolation -w

# The last release. The tests upgrade a cluster from it.
LAST_RELEASE := 6a98b5f
RELEASED := build/releases/$(LAST_RELEASE)/build/yr

# `make bench NAME=keys` is the target bench-keys, and soak works alike. A NAME in the environment is ignored.
NAME :=

.PHONY: help
help:
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / && !/^(bench|soak)-/ {printf "  make %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: bench-list soak-list
bench-list soak-list: %-list:
	@awk -F ':.*## ' '/## / && sub(/^$*-/, "") {printf "  NAME=%-11s %s\n", $$1, $$2}' $(MAKEFILE_LIST) | sort

bench-%:
	$(error there is no benchmark "$*"; `make bench NAME=list` prints the names)

soak-%:
	$(error there is no soak test "$*"; `make soak NAME=list` prints the names)

.PHONY: setup
setup: ## install what is missing on this machine (scripts/setup.sh lists it)
	@scripts/setup.sh

.PHONY: build
build: setup ## build/yr, one static binary
	scripts/build.sh

.PHONY: cpp
cpp: ## build/cpp/sdk: headers, libraries and the worker for C++
	@scripts/setup.sh cpp
	scripts/cpp.sh build

.PHONY: java
java: ## build/java: the jars, with sources and javadoc
	@scripts/setup.sh java
	scripts/java.sh package

.PHONY: sdks
sdks: cpp ## the SDKs for C++ and Java, which their tests need
	@scripts/setup.sh java
	scripts/java.sh build

.PHONY: packages
packages: sdks ## dist/*.tar.gz, *.deb and *.rpm: the binary, the SDKs and a systemd service
	scripts/packages.sh dist tar deb rpm

.PHONY: image
image: sdks ## dist/*.oci.tar: a container image, built without a container engine
	scripts/packages.sh dist deb image

.PHONY: wheel
wheel: sdks ## dist/*.whl with all SDKs, and dist/python-only/*.whl for any Linux
	@rm -f dist/{,python-only/}openyuanrong-*.whl
	@YR_WHEEL_CPP=yes $(WHEEL) dist .
	@YR_WHEEL_CPP=no $(WHEEL) dist/python-only .
	@$(WHEEL) dist ./sdk/python/alias
	@ls -1sh dist/{,python-only/}openyuanrong-*.whl dist/openyuanrong_datasystem-*.whl

.PHONY: release
release: ## dist/: wheels, packages and archives for Linux and macOS on x86-64 and arm64, with SHA256SUMS
	@scripts/release.sh

.PHONY: docs
docs: ## build/docs/site: the manual with search and the Python reference; works offline
	@scripts/setup.sh docs
	build/tools/docs/bin/python scripts/docs/build_site.py

.PHONY: demo
demo: ## a one-node cluster runs the Python examples, and is gone afterwards
	@scripts/setup.sh demo
	@scripts/demo.sh

.PHONY: demo-all
demo-all: wheel ## the same with the examples in C++, Java and Go, and with device objects
	@scripts/demo.sh all

# The runner installs and builds what the chosen steps need.
.PHONY: test test-more test-long
test: ## unit tests, a short simulation and a program of every kind (ONLY="go tasks" names any steps; JOBS=1)
test-more: ## what CI adds: the end-to-end suites, the whole simulation, the race detector and an upgrade
test-long: ## the rest: long faults, sanitizers, installs, and the tests of the last two releases
test test-more test-long:
	@scripts/setup.sh demo
	@python3 scripts/test.py --tier $@ $(if $(JOBS),--jobs $(JOBS)) $(ONLY)

.PHONY: test-pythons
test-pythons: build sdks ## the wheel and the Python SDK on Python 3.9 to 3.14 (ONLY=3.12)
	@scripts/setup.sh pythons $(filter 3.%,$(or $(ONLY),3.9 3.10 3.11 3.12 3.13 3.14))
	YR_LONG=1 $(PYTHON) -m pytest -v test/installs/test_pythons.py -k '$(ONLY)'

.PHONY: test-packages
test-packages: build sdks ## as root: the deb, the rpm, the image and the Helm chart's pods
	@scripts/setup.sh test-packages
	$(PYTHON) -m pytest -q --timeout 1200 test/packages

.PHONY: test-kubernetes
test-kubernetes: build ## as root, with cgroup v1: the Helm chart on a real Kubernetes
	@scripts/setup.sh kubernetes
	CGO_ENABLED=0 go build -trimpath -o build/spawn-counter ./test/harness/spawner/counter
	test/kubernetes/run.sh $(PYTHON) -m pytest -v -x --timeout 900 test/kubernetes

.PHONY: test-slurm
test-slurm: build ## as root: a node pool on Debian's Slurm, in namespaces of its own
	@scripts/setup.sh slurm
	test/slurm/run.sh $(PYTHON) -m pytest -v -x test/slurm

.PHONY: test-containers
test-containers: build ## as root: limits, images, isolation and sandboxes, under runc and gVisor
	@scripts/setup.sh containers
	@scripts/setup.sh multinode
	@scripts/setup.sh postgres
	@scripts/setup.sh nvidia-hook
	YR_LONG=1 test/containers/run.sh $(PYTHON) -m pytest -q test/containers

.PHONY: test-cgroup2
test-cgroup2: build ## as root: containers on Debian with systemd and cgroup v2, in qemu (ACCEL=kvm, ONLY)
	@scripts/setup.sh containers
	@scripts/setup.sh qemu
	test/cgroup2/run.sh -k '$(ONLY)'

.PHONY: test-arm64
test-arm64: ## the demo and the store's tests on arm64 with Linux 5.10 and pages of 64 KiB, in qemu
	@scripts/setup.sh test-arm64
	test/arm64/run.sh

.PHONY: test-ray
test-ray: build ## the suites of Modin, Daft and Prefect, Ray's libraries, and generated programs, beside Ray (ONLY, SEED)
	@scripts/setup.sh ray
	YR_TEST_RAY=$(CURDIR)/build/tools/ray/bin YR_BIN=$(CURDIR)/build/yr go test ./test -run TestRaysOwnClient -count=1
	YR_SEED=$(SEED) build/tools/ray-suites/bin/python -m pytest -v -s --timeout 0 test/ray -k '$(ONLY)'

.PHONY: test-s3
test-s3: build ## code of functions from SeaweedFS, which it installs
	@scripts/setup.sh seaweedfs
	go test -c -o build/test-s3 ./test
	cd test && YR_TEST_WEED=$(CURDIR)/build/tools/seaweedfs/bin/weed YR_BIN=$(CURDIR)/build/yr ../bench/offline.sh ../build/test-s3 -test.run TestCodeFromS3 -test.v

.PHONY: test-ml
test-ml: build ## torch, polars, scikit-learn and Dask, which it installs
	@scripts/setup.sh ml
	build/tools/ml/bin/python -m pytest -q --timeout 300 test/ml
	build/yr bench --python build/tools/ml/bin/python -- get-tensor

.PHONY: test-llm
test-llm: build ## the adapters for vLLM, LMCache, SGLang, torch's checkpoints and fsspec, which it installs (ARGS="-k vllm")
	@scripts/setup.sh llm
	test/llm/run.sh -m pytest -q test/llm $(ARGS)

.PHONY: test-devices
test-devices: build cpp ## device objects over sockets and NIXL; DEVICE=cuda or ascend: on real cards, with a report (PEER=HOST adds a machine)
	test/devices/run.sh '$(DEVICE)' '$(PEER)'

.PHONY: test-downstream
test-downstream: build cpp ## the back ends of transferqueue, ray-ascend, vllm-ascend and vllm-omni
	test/downstream/run.sh

.PHONY: lint
lint: setup ## the linters, format checks and type checks of all languages
	@scripts/setup.sh lint
	CGO_ENABLED=0 GOFLAGS="$$(go env GOFLAGS) -trimpath" GOGC=200 golangci-lint run ./...
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -d $$(git ls-files '*.go'); exit 1; }
	ruff check
	ruff format --check
	@$(PYTHON) scripts/typecheck.py
	@$(PYTHON) scripts/task_layers.py
	scripts/cpp.sh lint
	scripts/java.sh lint
	scripts/dashboard.sh lint

.PHONY: bench
bench: bench-$(or $(NAME),core) ## one benchmark (NAME=list prints the names)

.PHONY: bench-core
bench-core: build ## the default: calls, objects and starts, each with its floor (ARGS="--quick call-sync")
	build/yr bench -- $(ARGS)

.PHONY: bench-peers
bench-peers: build ## the same workloads on yr and on Ray, side by side (ARGS as for bench); bench-keys and bench-streams have other peers
	bench/peers.sh $(ARGS)

.PHONY: bench-apps
bench-apps: build ## whole programs, such as sorts, inference, Ray Data, RLlib and Serve, on yr and on Ray (ARGS="sort --scale 1 --only yr")
	@scripts/setup.sh apps
	bench/apps.sh $(ARGS)

# Another commit, built.
build/releases/%/build/yr:
	mkdir -p build/releases/$* && git archive $* | tar -xC build/releases/$*
	cd build/releases/$* && CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=$$(cat VERSION)" -o build/yr .

# The programs of benchmarks and soak tests have the newest edition, unless YR_EDITION names another.
bench-% soak-%: export YR_EDITION ?= $(shell sed -n 's/^editions = .*"\(.*\)"]/\1/p' pkg/edition/editions.toml)

.PHONY: last-release
last-release: $(RELEASED)
	@ln -sfn $(LAST_RELEASE) build/releases/last

REF ?= $(LAST_RELEASE)
RELEASE = build/releases/$(shell git rev-parse --short=7 $(REF))
.PHONY: bench-against
bench-against: build ## the workloads of bench on this checkout and on another commit, in turns (REF=COMMIT, or the last release; ARGS as for bench)
	$(MAKE) -s $(RELEASE)/build/yr
	cp sdk/python/yr/_bench/*.py $(RELEASE)/sdk/python/yr/_bench/ # both sides run today's workloads
	PYTHONPATH=$(CURDIR)/sdk/python YR_BINARY=$(CURDIR)/build/yr $(PYTHON) bench/peers/against.py --other $(CURDIR)/$(RELEASE) $(ARGS)

.PHONY: bench-counters
bench-counters: build ## durable counters and locks from Python, beside etcd (ARGS="own-locks --only yr --clients 1")
	bench/counters.sh $(ARGS)

.PHONY: bench-promises
bench-promises: build $(RELEASED) ## cached and replicated keys on two nodes, beside the last release
	YR_EDITION=0.4 PYTHONPATH=sdk/python bench/offline.sh $(PYTHON) bench/promises.py build/yr $(RELEASED)

.PHONY: bench-keys
bench-keys: build ## keys beside Redis and openYuanrong's data system (ARGS="--quick")
	bench/keys.sh $(ARGS)

.PHONY: bench-cache
bench-cache: build $(if $(ARGS),,bench-llm) ## keys over memory and disk, beside openYuanrong's data system and Mooncake (ARGS="traces --without mooncake")
	bench/cache.sh $(ARGS)

.PHONY: bench-through
bench-through: build ## large keys written through and read after a restart, beside a write and fsync (ARGS="100 1000", in MB)
	PYTHONPATH=sdk/python $(PYTHON) bench/write_through.py $(ARGS)

.PHONY: bench-llm
bench-llm: build ## vLLM's first token with a prefix on another node, and torch's checkpoints beside memcpy and files
	@scripts/setup.sh llm
	test/llm/run.sh bench/cache_first_token.py
	test/llm/run.sh bench/cache_checkpoint.py

.PHONY: bench-lasting
bench-lasting: build ## backups of 1 GB of uploads, beside tar and restic
	PYTHONPATH=sdk/python:test/harness $(PYTHON) bench/lasting.py $(ARGS)

.PHONY: bench-backup
bench-backup: build ## backup and restore, beside a plain copy with fsync (ARGS="100 1000", in MB)
	PYTHONPATH=sdk/python $(PYTHON) bench/backup.py $(ARGS)

.PHONY: bench-workers
bench-workers: setup ## the daemon's CPU time and lock time for a call, with 16 to 4096 workers that only speak the protocol (ARGS="-only methods")
	go run ./bench/workers $(ARGS)

.PHONY: bench-room
bench-room: build ## the wait for room that an idle worker of another kind holds, beside an empty node (ARGS=5 rounds)
	PYTHONPATH=sdk/python $(PYTHON) bench/room.py $(ARGS)

.PHONY: bench-sharing
bench-sharing: build ## two programs on 1, 3 and 8 nodes, a service beside a batch, and the cost of waiting work (ARGS=3 rounds); ARGS=tenants: a tenant beside a runaway one
	PYTHONPATH=sdk/python $(PYTHON) bench/sharing.py $(ARGS)

.PHONY: bench-pools
bench-pools: build ## how soon a pool requests nodes and uses them, and its node-hours on a simulated day (ARGS=5 rounds)
	PYTHONPATH=sdk/python $(PYTHON) bench/pools.py $(ARGS)
	go test ./scheduler/autoscale -run '^$$' -bench Day -benchtime 1x

.PHONY: bench-locality
bench-locality: build ## the share of a pipeline's bytes that moves between three nodes
	PYTHONPATH=sdk/python $(PYTHON) bench/locality.py

.PHONY: bench-containers
bench-containers: build ## as root: a sandbox's start beside `runc run`, its idle memory, and workers with and without containers and cgroups
	@scripts/setup.sh containers
	test/containers/run.sh $(PYTHON) bench/containers.py

.PHONY: bench-streams
bench-streams: build ## streams beside NATS
	bench/streams.sh $(ARGS)

.PHONY: bench-replicated-streams
bench-replicated-streams: build ## replicated streams beside NATS JetStream with three replicas
	YR_BENCH_REPLICATED=1 bench/streams.sh $(or $(ARGS),3 200000)

.PHONY: bench-devices
bench-devices: build cpp ## device objects in the host's memory, beside memcpy, TCP, Mooncake and NIXL (ARGS="--rounds 3")
	bench/devices.sh $(ARGS)

.PHONY: bench-tasks
bench-tasks: build ## durable tasks beside Celery, Temporal and DBOS (ARGS="yr backlog" for some parts)
	bench/tasks.sh $(ARGS)

.PHONY: bench-traces
bench-traces: build ## the rate of calls with tracing off, at 1 % and at 100 % (YR_ROUNDS=5)
	YR_BIN=$(CURDIR)/build/yr go test -run '^$$' -bench . -benchtime 1x ./bench/traces

.PHONY: bench-go
bench-go: build cpp ## calls from Go to Go and to Python, beside an echo and beside C++ (YR_ROUNDS=5)
	YR_BIN=$(CURDIR)/build/yr go test -run '^$$' -bench . -benchtime 1x ./bench/client

.PHONY: bench-cpp
bench-cpp: build cpp ## calls, objects and keys from C++, beside an echo, memcpy, Ray and Redis
	@scripts/setup.sh redis
	bench/cpp.sh $(ARGS)

.PHONY: bench-java
bench-java: build sdks ## calls and keys from Java, beside an echo, Ray and Redis
	@scripts/setup.sh redis
	bench/java.sh $(ARGS)

.PHONY: bench-http
bench-http: build ## a function behind a URL, beside Go's net/http, uvicorn with FastAPI, and Ray Serve (YR_ROUNDS=5)
	@scripts/setup.sh http
	bench/http.sh

.PHONY: bench-serving
bench-serving: build ## FastAPI on yr beside uvicorn with and without nginx, and the delay of yr deploy --watch (YR_ROUNDS=5)
	@scripts/setup.sh uvicorn
	bench/http.sh 'FastAPI|Watch'

.PHONY: bench-uploads
bench-uploads: build ## a WSGI site during 500 slow uploads, beside gunicorn behind nginx (YR_ROUNDS=5)
	@scripts/setup.sh uvicorn
	bench/http.sh SlowUploads

.PHONY: bench-https
bench-https: build ## FastAPI on yr over HTTPS, beside uvicorn behind Caddy (YR_ROUNDS=5)
	@scripts/setup.sh uvicorn && scripts/setup.sh pebble && scripts/setup.sh caddy
	bench/http.sh HTTPS

.PHONY: bench-releases
bench-releases: build ## a release and a rollback of an application, under load
	$(PYTHON) bench/releases.py $(ARGS)

.PHONY: bench-batching
bench-batching: build ## MiniLM behind a URL with and without yr.batch, beside Ray Serve with its batching (YR_ROUNDS=5)
	@command -v wrk >/dev/null || scripts/setup.sh http
	@scripts/setup.sh apps
	YR_TEST_PYTHON=$(CURDIR)/build/tools/apps/bin/python YR_BENCH_MODEL=$(CURDIR)/build/tools/apps/model bench/http.sh Batching

.PHONY: bench-actors
bench-actors: build ## virtual actors beside their hosts alone, and Proto.Actor (YR_ROUNDS=5; YR_TEST_SPAWN=a Python with Spawn's SDK adds that)
	YR_BIN=$(CURDIR)/build/yr go test -run '^$$' -bench . -benchtime 1x ./bench/actors
	bench/protoactor.sh

.PHONY: soak
soak: soak-$(or $(NAME),faults) ## fault tests with seeds that have never run, or another long test (NAME=list prints the names)

# These targets try new seeds, unless SEED=n names one. A seed that fails is added to test/failed-seeds.txt.
# The argument is the number of new seeds, which SEEDS=n changes.
seeded = YR_SEED=$(or $(SEED),new) YR_SEEDS=$(or $(SEEDS),$(if $(SEED),1,$(1))) CGO_ENABLED=0 go test -trimpath -count=1 -timeout 0

.PHONY: soak-faults
soak-faults: ## the default: keys, durable, sim and mixed, each also after a failure of the one before
	$(MAKE) -k -j1 soak-keys soak-durable soak-sim soak-mixed

.PHONY: soak-calls
soak-calls: build ## a million calls, 100 000 put and delete rounds: memory and descriptors must stay flat
	$(PYTHON) bench/soak.py

.PHONY: soak-ds
soak-ds: build ## keys and streams under a mixed load for YR_SOAK_SECONDS (600): the daemon must stay as it was
	YR_SOAK_SECONDS=$(or $(YR_SOAK_SECONDS),600) YR_BIN=$(CURDIR)/build/yr go test ./test -run TestMixedLoadOfTheDataSystem -count=1 -timeout 60m -v

.PHONY: bench-nodes
bench-nodes: build ## calls, bytes and failover between nodes in network namespaces, beside the bare network (YR_ROUNDS=5)
	YR_BIN=$(CURDIR)/build/yr go test -run '^$$' -bench 'Nodes|Failover' -benchtime 1x -timeout 30m ./bench/several

.PHONY: bench-outage
bench-outage: build build/releases/9f2d69f/build/yr ## keys on three nodes beside 0.3.0, and how soon they are readable after an outage (YR_ROUNDS=5)
	YR_BIN=$(CURDIR)/build/yr YR_BENCH_RELEASED=$(CURDIR)/$(lastword $^) go test -run '^$$' -bench 'KeyRates|Outage' -benchtime 1x ./bench/several

.PHONY: bench-checksums
bench-checksums: build build/releases/5aa3c9e/build/yr ## a remote get beside that of 0.2.0, which has no checksums (YR_ROUNDS=5)
	YR_BIN=$(CURDIR)/build/yr YR_BENCH_UNCHECKED=$(CURDIR)/$(lastword $^) go test -run '^$$' -bench Checksums -benchtime 1x ./bench/several

.PHONY: bench-scale
bench-scale: build ## 8 and 64 nodes in network namespaces: joining, what an idle node costs, and a broadcast
	YR_BIN=$(CURDIR)/build/yr go test -run '^$$' -bench Scale -benchtime 1x ./bench/several

.PHONY: soak-nodes
soak-nodes: build $(RELEASED) ## the tests of several nodes at full length, faults of all kinds for YR_SOAK_SECONDS (600), FAULTS (1000) under workloads, and an upgrade
	@scripts/setup.sh pebble
	YR_LONG=1 YR_FAULTS=$(FAULTS) YR_TEST_RELEASED=$(CURDIR)/$(RELEASED) YR_BIN=$(CURDIR)/build/yr go test -tags long -count=1 -timeout 8h -v ./test/several

.PHONY: bench-durable
bench-durable: ## records: writes and reads a second on one and three voters, a lone write against fdatasync
	CGO_ENABLED=0 go test ./pkg/durable/engine -run '^$$' -bench . -skip BenchmarkDisk -benchtime 5s

.PHONY: bench-growth
bench-growth: build ## a node with a long history beside one with a tenth of it (ARGS="--scale 0.1 jobs")
	bench/growth.sh $(ARGS)

.PHONY: bench-disks
bench-disks: build ## records: disk use under overwriting and after deleting, restarts with a million, bulk deletions
	CGO_ENABLED=0 go test ./pkg/durable/engine -run '^$$' -bench BenchmarkDisk -benchtime 1x -timeout 30m
	PYTHONPATH=sdk/python $(PYTHON) bench/disks.py $(ARGS)

.PHONY: soak-keys
soak-keys: setup ## the simulations of keys, of the homes of streams and of links, each with 200 seeds (SEEDS=n SEED=n)
	$(call seeded,200) ./agent/keys ./agent/streams ./pkg/peer

.PHONY: soak-durable
soak-durable: setup ## records: a history under 1000 faults (FAULTS=n SEED=n) must be linearizable
	YR_FAULTS=$(or $(FAULTS),1000) $(call seeded,1) -v ./pkg/durable/engine -run TestLinearizableUnderFaults

.PHONY: soak-sim
soak-sim: setup ## whole clusters, simulated under 2000 faults, 25 for each seed (FAULTS=n SEED=n)
	$(call seeded,$$((($(or $(FAULTS),2000) + 24) / 25))) -v ./test/sim -run TestFaults

.PHONY: soak-mixed
soak-mixed: build sdks $(RELEASED) ## programs that mix all features on real nodes under faults, with 4 seeds (SEEDS=n SEED=n YR_SOAK_SECONDS=120)
	@scripts/setup.sh containers
	YR_TEST_RELEASED=$(CURDIR)/$(RELEASED) $(call seeded,4) -tags long -v ./test/mixed -run TestMixed

FUZZTIME ?= 20s
.PHONY: fuzz
fuzz: setup ## every Go fuzz target for FUZZTIME (20s) each
	@scripts/fuzz.sh $(FUZZTIME)

.PHONY: generate
generate: ## the code for the .proto files, and the generated pages of the manual
	@scripts/setup.sh generate
	protoc --go_out=. --go_opt=module=yr pkg/wire/control.proto pkg/wire/devices.proto workloads/tasks/invocation.proto
	protoc --go_out=. --go_opt=module=yr gateway/spawn/spawn.proto
	protoc --go_out=. --go_opt=module=yr --go-grpc_out=. --go-grpc_opt=module=yr master/master.proto
	protoc --go_out=. --go_opt=module=yr --go-grpc_out=. --go-grpc_opt=module=yr pkg/durable/durable.proto
	go run ./scripts/generate

.PHONY: clean
clean: ## remove everything that was built, .venv too
	rm -rf build dist .venv .pytest_cache .ruff_cache
	find . -name __pycache__ -type d -prune -exec rm -rf {} +
