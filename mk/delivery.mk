MESSAGES ?= 10000

.PHONY: test-delivery bench-acks
test-delivery: ## send MESSAGES stored messages through the functions, under reordered and refused frames, throttling, reconnects and killed processes
	GOGC=400 SEEDS=1 $(GO) test ./internal/test/costrun -run '^TestDeliveryUnderFaults$$' -count=1 -timeout 15m -v -args -messages $(MESSAGES)

bench-acks: ## benchmark the Go library with and without acknowledged delivery
	$(GO) test ./internal/bench -run '^$$' -bench '^BenchmarkAcks$$' -benchtime 15x
