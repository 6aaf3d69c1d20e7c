# Benchmarks.
.PHONY: bench bench-short bench-peers bench-compare bench-micro bench-collector

bench: build ## measure throughput, latency and memory of the relay
	$(BIN) bench
	$(GO) test ./internal/test/wake -run '^TestWakesPerSecond$$' -count=1 -v -args -wakes

bench-short: build
	$(BIN) bench --short

PEERS_ROUNDS ?= 3
PEERS_ONLY ?=
bench-peers: build ## compare the speed with the last release, ntfy, nats-server, Centrifugo, mosquitto and minimal Go programs; takes 15 minutes; needs Debian, micromamba, Node 20 and the git history
	./.ci/bench peers '$(PEERS_ROUNDS)' '$(PEERS_ONLY)'

bench-compare: ## compare the files BEFORE and AFTER, which are results of `blindpost bench --json`; fails if a figure is more than a tenth worse
	@$(GO) run ./internal/test/bench/compare $(BEFORE) $(AFTER)

MICRO ?= .
MICRO_IN ?= shared/dialect/skald shared/dialect/aelos
MICRO_TIME ?= 200ms
bench-micro: ## compare Go benchmarks between the commit OLDER and this tree with benchstat; MICRO selects the benchmarks, and MICRO_IN the packages
	./.ci/bench micro $(OLDER) '$(value MICRO)' $(MICRO_TIME) $(MICRO_IN)

PARTS ?= live-few,stored,auth-plain
ENVIRONMENTS ?= GOMEMLIMIT= GOMEMLIMIT=48MiB GOMEMLIMIT=256MiB,GOGC=off
bench-collector: build ## measure the garbage collector's share of the relay's CPU time; PARTS selects the benchmarks, and ENVIRONMENTS the settings to compare
	./.ci/bench collector $(PARTS) $(ENVIRONMENTS)
