# The soak tests. The Makefile at the root includes this file, so paths and recipes start there.
# `make soak NAME=keys` at the root, `make soak-keys` and `make keys` in this folder are the same.
ifndef INCLUDED_BY_ROOT

.DEFAULT_GOAL := list
Makefile: ;
%: FORCE
	@$(MAKE) --no-print-directory -C ../.. soak-$@
FORCE: ;

else

# These targets try new seeds, unless SEED=n names one. A seed that fails is added to test/failed-seeds.txt.
# The argument is the number of new seeds, which SEEDS=n changes.
seeded = YR_SEED=$(or $(SEED),new) YR_SEEDS=$(or $(SEEDS),$(if $(SEED),1,$(1))) $(GO_TEST) -count=1 -timeout 0

.PHONY: soak-faults
soak-faults: ## the default: keys, durable, sim, crashes, mixed, trees and operator, each also after a failure of the one before
	$(MAKE) -k -j1 soak-keys soak-durable soak-sim soak-crashes soak-mixed soak-trees soak-operator

.PHONY: soak-calls
soak-calls: build ## a million calls, 100 000 put and delete rounds: memory and descriptors must stay flat
	$(PYTHON) bench/soak.py

.PHONY: soak-ds
soak-ds: build ## keys and streams under a mixed load for YR_SOAK_SECONDS (600): the daemon must stay as it was
	YR_SOAK_SECONDS=$(or $(YR_SOAK_SECONDS),600) YR_BIN=$(CURDIR)/build/yr $(GO_TEST) ./test -run TestMixedLoadOfTheDataSystem -count=1 -timeout 60m -v

.PHONY: soak-nodes
soak-nodes: build $(RELEASED) ## the tests of several nodes at full length, faults of all kinds for YR_SOAK_SECONDS (600), FAULTS (1000) under workloads, and an upgrade
	@scripts/setup.sh pebble
	YR_LONG=1 YR_FAULTS=$(FAULTS) YR_TEST_RELEASED=$(CURDIR)/$(RELEASED) YR_BIN=$(CURDIR)/build/yr $(GO_TEST) -tags long -count=1 -timeout 8h -v ./test/several

.PHONY: soak-keys
soak-keys: setup ## the simulations of keys, of the homes of streams and of links, each with 200 seeds (SEEDS=n SEED=n)
	$(call seeded,200) -v ./agent/keys ./agent/streams ./pkg/peer

.PHONY: soak-durable
soak-durable: setup ## records: a history under 1000 faults (FAULTS=n SEED=n) must be linearizable
	YR_FAULTS=$(or $(FAULTS),1000) $(call seeded,1) -v ./pkg/durable/engine -run TestLinearizableUnderFaults

.PHONY: soak-sim
soak-sim: setup ## whole clusters, simulated under 2000 faults, 25 for each seed (FAULTS=n SEED=n)
	$(call seeded,$$((($(or $(FAULTS),2000) + 24) / 25))) -v ./test/sim -run TestFaults

.PHONY: soak-crashes
soak-crashes: setup ## simulated daemons that crash during outages, recoveries and a lack of memory, with 20 seeds (SEEDS=n SEED=n)
	$(call seeded,$(or $(SEEDS),20)) -v ./test/sim -run TestManyCrashes

.PHONY: soak-mixed
soak-mixed: build sdks $(RELEASED) ## programs that mix all features on real nodes under faults, with 4 seeds (SEEDS=n SEED=n YR_SOAK_SECONDS=120)
	@scripts/setup.sh containers
	YR_TEST_RELEASED=$(CURDIR)/$(RELEASED) $(call seeded,4) -tags long -v ./test/mixed -run TestMixed

.PHONY: soak-operator
soak-operator: build $(RELEASED) ## the manual's procedures in any order while machines fail, with 4 seeds (SEEDS=n SEED=n)
	YR_TEST_RELEASED=$(CURDIR)/$(RELEASED) $(call seeded,4) -tags long -v ./test/operator -run TestAnOperatorsLife

.PHONY: soak-values
soak-values: build sdks ## generated types and values on every path between the languages, with 10 seeds (SEEDS=n SEED=n)
	YR_SEED=$(or $(SEED),new) YR_SEEDS=$(or $(SEEDS),$(if $(SEED),1,10)) $(PYTHON) -m pytest test/languages/test_values.py -k generated
	RAPID_CHECKS=20000 $(GO_TEST) -count=1 -timeout 0 ./pkg/portable

.PHONY: soak-trees
soak-trees: build ## generated trees of work on real nodes for MINUTES (20) (SEED=n; FAULTS=0: none; COVER=1: with coverage; PROGRAM=FILE)
	YR_TREE_MINUTES=$(or $(MINUTES),20) YR_TREE_FAULTS=$(FAULTS) YR_TREE=$(abspath $(PROGRAM)) $(if $(COVER),scripts/coverage.sh) env \
		$(call seeded,1) -tags long -v ./test/mixed -run '^$(if $(PROGRAM),TestOneTree,TestTrees)$$'

endif
