# Real time and real processes: the race detector, faults, floods and fuzzing.
.PHONY: race chaos chaos-short strangers strangers-short fuzz

race: export CGO_ENABLED = 1
race: ## the concurrent packages under the race detector
	$(GO) test $(UNCACHED) -vet=off -race -short -timeout 25m -skip '^TestMutations$$' ./shared/...

chaos: ## real faults on the real binary, at most five minutes
	$(GO) test ./shared/proof/chaos -run '^TestChaos$$' -count=1 -timeout 10m -v -chaos

chaos-short:
	$(GO) test ./shared/proof/chaos -run '^TestChaos$$' -count=1 -timeout 10m -v -chaos -short

STRANGERS ?= 10m
strangers: ## all floods of unknown clients at once for STRANGERS, against a relay with few resources and regular traffic; as root it has a disk and a cgroup of its own
	$(GO) test -tags strangers ./shared/proof/strangers -run '^Test(Strangers|GreedyClient)$$' -count=1 -timeout 30m -v -strangers $(STRANGERS)

strangers-short:
	$(GO) test -tags strangers ./shared/proof/strangers -run '^Test(Strangers|GreedyClient)$$' -count=1 -timeout 10m -v

FUZZTIME ?= 10s
fuzz: ## run each fuzz target for FUZZTIME
	./.ci/fuzz $(FUZZTIME)
