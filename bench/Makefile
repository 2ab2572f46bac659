# The benchmarks. The Makefile at the root includes this file, so paths and recipes start there.
# `make bench NAME=keys` at the root, `make bench-keys` and `make keys` in this folder are the same.
ifndef INCLUDED_BY_ROOT

.DEFAULT_GOAL := list
Makefile: ;
%: FORCE
	@$(MAKE) --no-print-directory -C .. bench-$@
FORCE: ;

else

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

.PHONY: bench-full
bench-full: build ## a sort and a chain of arrays with ten times the store's size, beside Ray; nested calls; twice the load that a node can do
	@scripts/setup.sh apps
	bench/apps.sh sort --scale 8 $(ARGS)
	bench/apps.sh chain --scale 10 $(ARGS)
	PYTHONPATH=sdk/python:test/harness $(PYTHON) bench/overload.py

REF ?= $(LAST_RELEASE)
RELEASE = build/releases/$(shell git rev-parse --short=7 $(REF))
.PHONY: bench-against
bench-against: build ## the workloads of bench on this checkout and on another commit, in turns (REF=COMMIT, or the last release; ARGS as for bench)
	$(MAKE) -s $(RELEASE)/build/yr
	cp sdk/python/yr/_bench/*.py $(RELEASE)/sdk/python/yr/_bench/ # both sides run today's workloads
	@# Both sides have the other commit's newest edition, because it does not know a later one.
	YR_EDITION=$$(sed -n 's/^editions = .*"\(.*\)"]/\1/p' $(RELEASE)/pkg/edition/editions.toml 2>/dev/null) \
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

.PHONY: bench-idle
bench-idle: build ## the CPU time and wakeups of a master that is empty, and of one with 1000 waiting instances (ARGS="1000 120" instances and seconds)
	PYTHONPATH=sdk/python $(PYTHON) bench/idle.py $(ARGS)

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
bench-replicated-streams: build ## replicated streams beside Kafka, and beside NATS JetStream (ARGS="5 1000000" rounds and elements: only Kafka)
	YR_BENCH_REPLICATED=1 bench/streams.sh $(ARGS)
	$(if $(ARGS),,YR_BENCH_REPLICATED=1 YR_BENCH_PEERS=jetstream bench/streams.sh 3 200000)

.PHONY: bench-devices
bench-devices: build cpp ## device objects in the host's memory, beside memcpy, TCP, Mooncake and NIXL (ARGS="--rounds 3")
	bench/devices.sh $(ARGS)

.PHONY: bench-tasks
bench-tasks: build ## durable tasks beside Restate, Celery, Temporal and DBOS (ARGS="yr backlog" for some parts)
	bench/tasks.sh $(ARGS)
	$(if $(ARGS),,bench/restate.sh tasks)

.PHONY: bench-restate
bench-restate: build ## tasks of three steps and saved calls of actors beside Restate (ARGS="tasks --quick --only yr")
	bench/restate.sh $(ARGS)

.PHONY: bench-triggers
bench-triggers: build ## from Kafka to a finished task, beside DBOS and Restate (ARGS="--rounds 5 --only yr")
	bench/triggers.sh $(ARGS)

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
bench-serving: build ## FastAPI on yr beside uvicorn and Granian, with and without nginx, and the delay of yr deploy --watch (YR_ROUNDS=5)
	@scripts/setup.sh uvicorn
	bench/http.sh 'FastAPI|Granian|Watch'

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
bench-actors: build ## virtual actors beside their hosts alone, Proto.Actor and Restate (YR_ROUNDS=5; also Spawn's Python SDK, if test/spawn has it)
	YR_BIN=$(CURDIR)/build/yr go test -run '^$$' -bench . -benchtime 1x ./bench/actors
	bench/protoactor.sh
	bench/restate.sh actors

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

endif
