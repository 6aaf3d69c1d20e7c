# Benchmarks.
.PHONY: bench bench-short bench-peers bench-compare bench-micro bench-collector

bench: build ## measure throughput, latency and memory of the relay
	$(BIN) bench
	$(GO) test ./shared/proof/wake -run '^TestWakesPerSecond$$' -count=1 -v -args -wakes

bench-short: build
	$(BIN) bench --short

PEERS_ROUNDS ?= 3
PEERS_ONLY ?=
bench-peers: build ## ratios to the last release, ntfy, nats-server, Centrifugo, mosquitto and bare Go, in a quarter of an hour; needs Debian, micromamba, Node 20 and the history of git
	./.ci/bench peers '$(PEERS_ROUNDS)' '$(PEERS_ONLY)'

bench-compare: ## two results of `blindpost bench --json`, BEFORE and AFTER; fails for what became worse by more than a tenth
	@$(GO) run ./shared/proof/bench/compare $(BEFORE) $(AFTER)

MICRO ?= .
MICRO_IN ?= shared/dialect/skald shared/dialect/aelos
MICRO_TIME ?= 200ms
bench-micro: ## the benchmarks MICRO of the packages MICRO_IN, ten times at the commit OLDER and now, through benchstat
	./.ci/bench micro $(OLDER) '$(value MICRO)' $(MICRO_TIME) $(MICRO_IN)

PARTS ?= live-few,stored,auth-plain
ENVIRONMENTS ?= GOMEMLIMIT= GOMEMLIMIT=48MiB GOMEMLIMIT=256MiB,GOGC=off
bench-collector: build ## the PARTS of the bench, and the share of the garbage collector, in each of the ENVIRONMENTS of the relay
	./.ci/bench collector $(PARTS) $(ENVIRONMENTS)
