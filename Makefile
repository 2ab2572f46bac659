# Everything one can do here, except benchmarks and soak tests. `make help` lists it;
# `make demo` and `make test` are all that a newcomer needs.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

# What scripts/setup.sh installed comes first.
export PATH := $(CURDIR)/build/tools/bin:$(CURDIR)/.venv/bin:$(PATH)

PYTHON := .venv/bin/python
WHEEL := $(PYTHON) -m pip wheel -q --disable-pip-version-check --no-deps --no-build-isolation -w
# With the settings of scripts/build.sh, whose compiled packages it then reuses.
GO_TEST := CGO_ENABLED=0 go test -trimpath -vet=off

# The last release. The tests upgrade a cluster from it.
LAST_RELEASE := db4bfe2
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
release: ## dist/: wheels, packages and archives for Linux and macOS on x86-64 and arm64, after a passed gate
	@python3 scripts/gate.py --check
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

.PHONY: ci
ci: ## all that continuous integration runs: lint, docs, test and test-more
	.ci/run

.PHONY: gate gate-summary
gate: ## as root: every test, which decides on a release; it resumes (PART=1 or 2; ONLY="docs test-s3" names steps)
	@scripts/setup.sh demo
	@python3 scripts/gate.py $(if $(PART),--part $(PART)) $(ONLY)

gate-summary: ## what the gate has recorded of this commit, and its verdict
	@python3 scripts/gate.py --summary

.PHONY: test-pythons
test-pythons: build sdks ## the wheel and the Python SDK on Python 3.9 to 3.15 (ONLY=3.12)
	@scripts/setup.sh pythons $(filter 3.%,$(or $(ONLY),3.9 3.10 3.11 3.12 3.13 3.14 3.15))
	YR_LONG=1 $(PYTHON) -m pytest -v test/installs/test_pythons.py -k '$(ONLY)'

.PHONY: test-packages
test-packages: build sdks ## as root: the deb, the rpm, the image and the Helm chart's pods
	@scripts/setup.sh test-packages
	$(PYTHON) -m pytest -q --timeout 1200 test/packages

.PHONY: test-kubernetes
test-kubernetes: build ## as root, with cgroup v1: the Helm chart on a real Kubernetes
	@scripts/setup.sh kubernetes
	@scripts/setup.sh rabbitmq
	@scripts/setup.sh broker-clients
	CGO_ENABLED=0 go build -trimpath -o build/spawn-counter ./test/harness/spawner/counter
	test/kubernetes/run.sh $(PYTHON) -m pytest -v -x --timeout 900 test/kubernetes

.PHONY: test-slurm
test-slurm: build ## as root: a node pool on Debian's Slurm, in namespaces of its own
	@scripts/setup.sh slurm
	test/slurm/run.sh $(PYTHON) -m pytest -v -x test/slurm

.PHONY: test-brokers
test-brokers: build ## triggers with Kafka and RabbitMQ, which it installs, under faults (ARGS="-k rabbitmq")
	@scripts/setup.sh kafka
	@scripts/setup.sh rabbitmq
	@scripts/setup.sh broker-clients
	test/brokers/run.sh $(PYTHON) -m pytest -v test/brokers $(ARGS)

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
	YR_TEST_RAY=$(CURDIR)/build/tools/ray/bin YR_BIN=$(CURDIR)/build/yr $(GO_TEST) ./test -run TestRaysOwnClient -count=1
	YR_SEED=$(SEED) build/tools/ray-suites/bin/python -m pytest -v -s --timeout 0 test/ray -k '$(ONLY)'

.PHONY: test-s3
test-s3: build ## code of functions from SeaweedFS, which it installs
	@scripts/setup.sh seaweedfs
	$(GO_TEST) -c -o build/test-s3 ./test
	cd test && YR_TEST_WEED=$(CURDIR)/build/tools/seaweedfs/bin/weed YR_BIN=$(CURDIR)/build/yr ../bench/offline.sh ../build/test-s3 -test.run TestCodeFromS3 -test.v

.PHONY: test-spawn
test-spawn: build ## Spawn's SDKs for Python, Node and Spring Boot, and imports from MariaDB and PostgreSQL (ARGS="-k node")
	@scripts/setup.sh spawn
	bench/offline.sh $(PYTHON) -m pytest -v test/spawn $(ARGS)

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

.PHONY: test-counts
test-counts: build $(RELEASED) ## as root: no operation needs a tenth more system calls or allocations than in the last release
	$(PYTHON) bench/peers/rises.py $(CURDIR) $(CURDIR)/build/releases/$(LAST_RELEASE)

.PHONY: lint
lint: setup ## the linters, format checks and type checks of all languages
	@scripts/setup.sh lint
	CGO_ENABLED=0 GOFLAGS="$$(go env GOFLAGS) -trimpath" GOGC=200 golangci-lint run ./...
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -d $$(git ls-files '*.go'); exit 1; }
	ruff check
	ruff format --check
	@$(PYTHON) scripts/typecheck.py
	PYTHONPATH=sdk/python:scripts lint-imports --no-cache --no-logo
	scripts/cpp.sh lint
	scripts/java.sh lint
	scripts/dashboard.sh lint

.PHONY: bench
bench: bench-$(or $(NAME),core) ## one benchmark (NAME=list prints the names)

# Another commit, built.
build/releases/%/build/yr:
	mkdir -p build/releases/$* && git archive $* | tar -xC build/releases/$*
	cd build/releases/$* && CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=$$(cat VERSION)" -o build/yr .

# The programs of benchmarks and soak tests have the newest edition, unless YR_EDITION names another.
bench-% soak-%: export YR_EDITION ?= $(shell sed -n 's/^editions = .*"\(.*\)"]/\1/p' pkg/edition/editions.toml)

.PHONY: last-release
last-release: $(RELEASED)
	@ln -sfn $(LAST_RELEASE) build/releases/last

.PHONY: soak
soak: soak-$(or $(NAME),faults) ## fault tests with seeds that have never run, or another long test (NAME=list prints the names)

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

INCLUDED_BY_ROOT := yes
include bench/Makefile test/soak/Makefile
