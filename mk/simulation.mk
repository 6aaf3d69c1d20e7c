# Simulations, and other searches for rare schedules.
.PHONY: sim explore explore-short explore-check sometimes sometimes-report mutants hostile histories histories-short histories-mutants

SEEDS ?= 100000
DIALECT ?= skald
# START=n repeats a run. TABLE=bolt runs it over a file, TABLE=dynamo (Skald only) over an emulator of DynamoDB.
sim: ## simulate SEEDS new schedules, or replay SEED=n; DIALECT=skald|agentknock|aelos|inbox|alarm
	@echo '$(if $(SEED),seed $(SEED),seeds from $(START) on, again with: make sim START=$(START) SEEDS=$(SEEDS) DIALECT=$(DIALECT) TABLE=$(TABLE))'
	@SEED=$(SEED) SEEDS=$(SEEDS) TABLE=$(TABLE) \
	  $(GO) test $(if $(filter dynamo,$(TABLE)),-tags aws) $(if $(filter inbox,$(DIALECT)),./internal/inbox,./shared/proof/$(DIALECT)/sim) -run '^TestSimulation$$' -count=1 -timeout 0 -v

EXPLORE ?= 27m
EXPLORER = $(GO) test ./shared/proof/explore -count=1 -parallel 2 -v
explore: ## all schedules of five small worlds, within wider and wider bounds, for EXPLORE at most; WORLD=name for one
	$(EXPLORER) -run '^TestSmallWorlds$$' -timeout 0 -form long -time $(EXPLORE) -world '$(WORLD)'

explore-short:
	$(EXPLORER) -form short

explore-check: ## that the reductions of that search lose nothing, and a table of the mutations that it finds
	$(EXPLORER) -run '^Test(Reductions|Mutations)$$' -timeout 0 -form long

SOMETIMES ?= bin/sometimes
sometimes: ## SEEDS schedules of the three protocols together, and a third of that of alarms; fails for a rare branch that none of them has reached
	rm -rf bin/sometimes
	@for d in skald agentknock aelos alarm; do \
	  $(MAKE) --no-print-directory sim DIALECT=$$d SEEDS=$$((($(SEEDS)+2)/3)) SOMETIMES=$(abspath $(SOMETIMES)) || exit 1; \
	done
	@$(MAKE) --no-print-directory sometimes-report

sometimes-report: ## the same verdict on the counts that earlier runs have left in the folder SOMETIMES
	$(GO) test ./shared/relay/... ./shared/dialect/...
	$(GO) test -tags judges ./shared/proof/reach -count=1 -v -args -report $(abspath $(SOMETIMES))

mutants: ## small changes of core, dialects and tables that no fast test notices; goes on where it stopped; MUTANTS='-only ^internal/core/ -time 10m'
	$(GO) run ./shared/proof/mutants $(MUTANTS)

HOSTILE ?= 3000
hostile: ## the ends of Skald and a relay that lies: HOSTILE lives of a household, or that of SEED=n; the commands too
	@echo '$(if $(SEED),seed $(SEED),seeds from $(START) on, again with: make hostile START=$(START) HOSTILE=$(HOSTILE))'
	@SEED=$(SEED) SEEDS=$(HOSTILE) $(GO) test ./shared/proof/skald/hostile -run Hostile -count=1 -timeout 0 -v
	@SEED=$(SEED) SEEDS=30 $(GO) test ./cmd/blindpost/internal/try/chat -run 'TestCommands(AndA|Show)' -count=1 -timeout 0 -v

HISTORIES := SEED=$(SEED) GOGC=400 $(GO) test -tags judges ./shared/proof/history/rig -count=1 -timeout 60m -v
PROCESSES ?= 200
BUBBLES ?= 10000
OLDER ?= $(shell git describe --tags --abbrev=0 HEAD~ 2>/dev/null || echo HEAD~10)
histories: ## the black-box checker: histories with PROCESSES and in BUBBLES, or the plan of SEED=n so often; upgrades come from the commit OLDER; needs Linux
	@test "$$(uname)" = Linux || { echo 'the histories with processes need Linux'; exit 1; }
	@rm -rf bin/.older && mkdir -p bin/.older
	git archive $(OLDER) | tar -x -C bin/.older
	$(GO) build -C bin/.older -buildvcs=false -o ../blindpost-older ./cmd/blindpost
	@rm -rf bin/.older
	$(HISTORIES) -run 'TestProcesses|TestBubbles' -processes $(PROCESSES) -bubbles $(BUBBLES) -older $(CURDIR)/bin/blindpost-older

histories-short:
	$(HISTORIES) -run 'TestProcesses|TestBubbles' -short -processes 9 -bubbles 120
	GOGC=400 $(GO) test -tags judges ./functions/internal/cloudhistory -count=1 -v

# The rarest mutations take about 1,000 runs. With 2,000, chance alone would often miss one.
RUNS ?= 10000
histories-mutants: ## fails for a hand-made mutation that peers can see, and that RUNS histories miss
	$(HISTORIES) -run TestMutants -mutants $(RUNS)
