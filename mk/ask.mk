ROUNDS ?= 30

.PHONY: bench-ask
bench: bench-ask
bench-ask: ## the time from starting `blindpost ask` to the push service's request, ROUNDS times with and without the background process
	$(GO) test ./cmd/blindpost/internal/ask -run '^TestAskToPush$$' -count=1 -v -args -rounds $(ROUNDS)
