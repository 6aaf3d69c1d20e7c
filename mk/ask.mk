ROUNDS ?= 30
PROMPTS ?= 300

.PHONY: bench-ask
bench: $(if $(filter Linux,$(shell uname)),bench-ask)
bench-ask: ## the time from starting `blindpost ask` to the push service's request, ROUNDS times with and without the background process, and for PROMPTS of 3 kB, one every 2 s; the time and memory for large pictures; 11 minutes by default; needs Linux
	@test "$$(uname)" = Linux || { echo 'bench-ask needs Linux'; exit 1; }
	$(GO) test ./cmd/blindpost/internal/computer/ask -run '^Test(AskToPush|LargePictures|PromptsToPush)$$' -count=1 -timeout 0 -v -args -rounds $(ROUNDS) -prompts $(PROMPTS)
