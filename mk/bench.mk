# Benchmarks.
.PHONY: bench bench-short bench-peers bench-compare

bench: build ## measure throughput, latency and memory of the relay
	$(BIN) bench
	$(GO) test ./internal/test/wake -run '^TestWakesPerSecond$$' -count=1 -v -args -wakes

bench-short: build
	$(BIN) bench --short

PEERS_ROUNDS ?= 3
PEERS_ONLY ?=
bench-peers: build ## compare the speed with the newest release, ntfy, nats-server, Centrifugo, mosquitto and minimal Go programs; takes 15 minutes; needs Debian, micromamba, Node 26 and the git history
	./.ci/bench '$(PEERS_ROUNDS)' '$(PEERS_ONLY)'

bench-compare: ## compare the files BEFORE and AFTER, which are results of `blindpost bench --json`; fails if a figure is more than a tenth worse
	@$(GO) run ./internal/test/bench/compare $(BEFORE) $(AFTER)
