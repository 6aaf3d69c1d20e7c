# Simulations, and other searches for rare schedules.
.PHONY: sim sometimes mutants hostile test-delivery histories histories-short histories-mutants

SEEDS ?= 100000
DIALECT ?= skald
# START=n repeats a run. TABLE=bolt runs it over a file, TABLE=dynamo (Skald only) over an emulator of DynamoDB.
sim: ## simulate SEEDS new schedules, or replay SEED=n; DIALECT selects skald, agentknock, aelos, inbox or alarm, which includes wills
	@echo '$(if $(SEED),seed $(SEED),seeds from $(START) on, again with: make sim START=$(START) SEEDS=$(SEEDS) DIALECT=$(DIALECT) TABLE=$(TABLE))'
	@SEED=$(SEED) SEEDS=$(SEEDS) TABLE=$(TABLE) \
	  $(GO) test $(if $(filter dynamo,$(TABLE)),-tags aws) $(if $(filter inbox,$(DIALECT)),./internal/app/inbox,./internal/test/$(DIALECT)/sim) -run '^Test(Will)?Simulation$$' -count=1 -timeout 0 -v

sometimes: ## simulate the three protocols and the alarms, each with a third of SEEDS schedules; fails if none of them reaches a branch that is marked as rare
	rm -rf bin/sometimes
	@for d in skald agentknock aelos alarm; do \
	  $(MAKE) --no-print-directory sim DIALECT=$$d SEEDS=$$((($(SEEDS)+2)/3)) SOMETIMES=$(CURDIR)/bin/sometimes || exit 1; \
	done
	$(GO) test ./shared/relay/... ./shared/dialect/...
	$(GO) test -tags long ./internal/test/reach -count=1 -v -args -report $(CURDIR)/bin/sometimes

mutants: ## make small changes to the core, the protocols and the tables, and list those that no fast test notices; resumes the last run; MUTANTS='-only ^relay/core/ -time 10m' restricts it
	$(GO) run ./internal/test/mutants $(MUTANTS)

HOSTILE ?= 3000
hostile: ## test the Skald library and the commands against a malicious relay; HOSTILE is the number of seeds, and SEED=n repeats one
	@echo '$(if $(SEED),seed $(SEED),seeds from $(START) on, again with: make hostile START=$(START) HOSTILE=$(HOSTILE))'
	@SEED=$(SEED) SEEDS=$(HOSTILE) $(GO) test ./internal/test/skald/hostile -run Hostile -count=1 -timeout 0 -v
	@SEED=$(SEED) SEEDS=30 $(GO) test ./cmd/blindpost/internal/try/chat -run 'TestCommands(AndA|Show)' -count=1 -timeout 0 -v

MESSAGES ?= 10000
test-delivery: ## send MESSAGES stored messages through the functions, under reordered and refused frames, throttling, reconnects and killed processes
	GOGC=400 SEEDS=1 $(GO) test ./internal/test/costrun -run '^TestDeliveryUnderFaults$$' -count=1 -timeout 15m -v -args -messages $(MESSAGES)

HISTORIES := SEED=$(SEED) GOGC=400 $(GO) test -tags long ./internal/test/history/rig -count=1 -timeout 60m -v
PROCESSES ?= 200
BUBBLES ?= 10000
OLDER ?= $(shell git describe --tags --abbrev=0 HEAD~ 2>/dev/null || echo HEAD~10)
histories: ## check what peers observe under faults, in PROCESSES runs of the binary and BUBBLES runs on fake time; SEED=n repeats one plan; upgrades start from the commit OLDER; needs Linux
	@test "$$(uname)" = Linux || { echo 'the histories with processes need Linux'; exit 1; }
	@rm -rf bin/.older && mkdir -p bin/.older
	git archive $(OLDER) | tar -x -C bin/.older
	$(GO) build -C bin/.older -buildvcs=false -o ../blindpost-older ./cmd/blindpost
	@rm -rf bin/.older
	$(HISTORIES) -run 'TestProcesses|TestBubbles' -processes $(PROCESSES) -bubbles $(BUBBLES) -older $(CURDIR)/bin/blindpost-older

histories-short:
	$(HISTORIES) -run 'TestProcesses|TestBubbles' -short -processes 9 -bubbles 120
	GOGC=400 $(GO) test -tags long ./internal/test/history/cloudhistory -count=1 -v

# The rarest mutations take about 1,000 runs. With 2,000, chance alone would often miss one.
RUNS ?= 10000
histories-mutants: ## check that `make histories` finds each planted bug that peers can observe, within RUNS histories
	$(HISTORIES) -run TestMutants -mutants $(RUNS)
