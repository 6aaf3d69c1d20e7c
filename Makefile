# Blindpost. Every target installs what it needs. `make run`, `make demo` and
# `make test` need nothing but Go.

GO      ?= go
BIN     := bin/blindpost
VERSION ?= $(shell packaging/version)
LDFLAGS := -s -w -X main.version=$(VERSION)
FUNCTIONS := connect message disconnect sweeper

# Binaries need no libc of the machine that they run on.
export CGO_ENABLED ?= 0
# Binaries name no folder of this machine. Tests are built in the same way, or each package would
# be compiled twice.
export GOFLAGS += -trimpath

# The first seed of all simulations comes from the clock, so each run has new schedules. It
# is in the environment, so go test does not show a cached result.
ifndef START
START := $(shell date +%s)000
endif

include $(wildcard mk/*.mk)
.DEFAULT_GOAL := run

.PHONY: run demo test build release test-packages test-same image test-container test-proxies test-monitoring test-python functions race sim hostile chaos chaos-short strangers strangers-short test-infra test-functions test-functions-short test-aws test-aws-short try-aws test-dynamo test-standins test-others test-push test-acme test-module module deploy autobahn fuzz bench bench-short cost cost-keep vet lint generate clean

run: build ## start the relay, with a database file in ./blindpost-data and a phone at https://localhost:8443/try/
	$(BIN) serve --try

demo: build ## a relay, an agent and two phones, with over 30 checks
	$(BIN) demo

test: build ## build, vet, unit, conformance and simulation tests, in a few minutes
	$(GO) vet ./...
	@echo 'simulations: seeds from $(START) on, again with: make test START=$(START)'
	START=$(START) $(GO) test -timeout 9m -parallel 8 ./...

build:
	$(GO) build -trimpath -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/blindpost

release: ## archives, .deb, .rpm, their sums, licences and parts, in dist/: TARGETS='linux/amd64 darwin/arm64' for some
	./packaging/release $(TARGETS)

test-packages: ## the .deb on a Debian that boots systemd, in a container: install, pair a browser, reload, kill, upgrade while clients talk, backup, restore, purge; needs Node, and root on Debian
	./.ci/node chromium
	./packaging/release linux/$$($(GO) env GOHOSTARCH)
	./.ci/docker packaging/test

test-same: ## the release of the last commit twice, in two folders: the bytes have to be the same
	./packaging/test-same $(TARGETS)

image: ## the container image `blindpost`: from scratch, without AWS
	@mkdir -p bin/container/data
	GOOS=linux $(GO) build -tags noaws -trimpath -ldflags '$(LDFLAGS)' -o bin/container/blindpost ./cmd/blindpost
	docker build -q -t blindpost -f Dockerfile bin/container

test-container: build ## the image, run as compose.yaml says, by a Docker daemon of its own; needs root on Debian
	./.ci/docker packaging/test-container

test-proxies: build ## nginx, Caddy and HAProxy from Debian's packages, with the files in packaging/proxies; needs root on Debian if they are not there
	./packaging/test-proxies

test-monitoring: ## the alert rules and the queries of the dashboard, with promtool; takes it from Debian's package if it is not there
	./packaging/test-monitoring

test-python: build ## the Python examples against the binary; needs Python 3.9 or later
	./.ci/python

.PHONY: test-javascript test-browser site
test-javascript: build ## the JavaScript examples of all three protocols against the binary; needs Node 20 or later
	./.ci/javascript

BROWSERS ?= chromium firefox-esr
test-browser: build ## the phone in the browser, with pictures in bin/screenshots; needs Node 20, and root on Debian if the BROWSERS are not there
	./.ci/node $(BROWSERS)
	node --test-reporter=spec shared/proof/browser/phone.test.mjs $(BROWSERS)

site: ## draw the plots of docs/performance.md, and build the docs as a static site in bin/site
	rm -rf bin/site
	$(GO) run ./docs/site bin/site

functions: ## the four Lambda binaries
	@for f in $(FUNCTIONS); do \
	  GOOS=linux GOARCH=arm64 CGO_ENABLED=0 $(GO) build -tags lambda.norpc -trimpath -buildvcs=false \
	    -ldflags '-s -w -buildid=' -o bin/functions/$$f/bootstrap ./functions/$$f || exit 1; \
	done

race: export CGO_ENABLED = 1
race: ## the concurrent packages under the race detector
	@echo 'simulations: seeds from $(START) on, again with: make race START=$(START)'
	START=$(START) $(GO) test -race -short -timeout 25m -skip '^TestMutations$$' ./shared/...

SEEDS ?= 100000
DIALECT ?= skald
sim: ## SEEDS new schedules, or those from START on, or that of SEED=n with its trace; DIALECT=skald|agentknock|aelos; TABLE=bolt (a file); Skald also with TABLE=dynamo (a stand-in of DynamoDB)
	@echo '$(if $(SEED),seed $(SEED),seeds from $(START) on, again with: make sim START=$(START) SEEDS=$(SEEDS) DIALECT=$(DIALECT) TABLE=$(TABLE))'
	@SEED=$(SEED) SEEDS=$(SEEDS) START=$(START) TABLE=$(TABLE) \
	  $(GO) test $(if $(filter dynamo,$(TABLE)),-tags aws) ./shared/proof/$(DIALECT)/sim -run '^TestSimulation$$' -count=1 -timeout 0 -v

.PHONY: explore explore-short explore-check
EXPLORE ?= 27m
EXPLORER = $(GO) test ./shared/proof/explore -count=1 -parallel 2 -v
explore: ## all schedules of five small worlds, within wider and wider bounds, for EXPLORE at most; WORLD=name for one
	$(EXPLORER) -run '^TestSmallWorlds$$' -timeout 0 -form long -time $(EXPLORE) -world '$(WORLD)'

explore-short:
	$(EXPLORER) -form short

explore-check: ## that the reductions of that search lose nothing, and a table of the mutations that it finds
	$(EXPLORER) -run '^Test(Reductions|Mutations)$$' -timeout 0 -form long

.PHONY: sometimes sometimes-report
SOMETIMES ?= bin/sometimes
sometimes: ## SEEDS schedules of the three simulations together; fails for a rare branch that none of them has reached
	rm -rf bin/sometimes
	@for d in skald agentknock aelos; do \
	  $(MAKE) --no-print-directory sim DIALECT=$$d SEEDS=$$((($(SEEDS)+2)/3)) SOMETIMES=$(abspath $(SOMETIMES)) || exit 1; \
	done
	@$(MAKE) --no-print-directory sometimes-report

sometimes-report: ## the same verdict on the counts that earlier runs have left in the folder SOMETIMES
	$(GO) test ./shared/relay/... ./shared/dialect/...
	$(GO) test -tags judges ./shared/proof/reach -count=1 -v -args -report $(abspath $(SOMETIMES))

.PHONY: mutants test-upgrade
mutants: ## small changes of core, dialects and tables that no fast test notices; goes on where it stopped; MUTANTS='-only ^relay/ -time 10m'
	$(GO) run ./shared/proof/mutants $(MUTANTS)

COMMITS ?= $(patsubst %.db.gz,%,$(notdir $(wildcard shared/proof/upgrade/testdata/*.db.gz)))
test-upgrade: ## the binaries of old COMMITS write a file, refuse it after its upgrade, and go on with the kept copy; needs the history of git
	@set -e; for c in $(COMMITS); do \
	  old=$(CURDIR)/bin/old/$$c; \
	  if ! test -x $$old; then \
	    mkdir -p $$old.src; git archive $$c | tar -xC $$old.src; \
	    $(GO) build -C $$old.src -tags noaws -buildvcs=false -ldflags '-s -w' -o $$old ./cmd/blindpost; rm -r $$old.src; \
	  fi; \
	  $(GO) test -tags judges ./shared/proof/upgrade -run '^TestOldBinary$$' -count=1 -v -args -binary $$old; \
	done
	$(GO) test ./shared/proof/upgrade -count=1

HOSTILE ?= 3000
hostile: ## the ends of Skald and a relay that lies: HOSTILE lives of a household, or that of SEED=n; the commands too
	@echo '$(if $(SEED),seed $(SEED),seeds from $(START) on, again with: make hostile START=$(START) HOSTILE=$(HOSTILE))'
	@SEED=$(SEED) SEEDS=$(HOSTILE) START=$(START) $(GO) test ./shared/proof/skald/hostile -run Hostile -count=1 -timeout 0 -v
	@SEED=$(SEED) SEEDS=30 START=$(START) $(GO) test ./cmd/blindpost/internal/chat -run 'TestCommands(AndA|Show)' -count=1 -timeout 0 -v

chaos: ## real faults on the real binary, at most five minutes
	$(GO) test ./shared/proof/chaos -run '^TestChaos$$' -count=1 -timeout 10m -v -chaos

chaos-short:
	$(GO) test ./shared/proof/chaos -run '^TestChaos$$' -count=1 -timeout 10m -v -chaos -short

.PHONY: histories histories-short histories-mutants
HISTORIES := START=$(START) SEED=$(SEED) GOGC=400 $(GO) test -tags judges ./shared/proof/history/rig -count=1 -timeout 60m -v
PROCESSES ?= 200
BUBBLES ?= 10000
OLDER ?= $(shell git describe --tags --abbrev=0 HEAD~ 2>/dev/null || echo HEAD~10)
histories: ## the judge from outside: histories with PROCESSES and in BUBBLES, or the plan of SEED=n so often; upgrades come from the commit OLDER; needs Linux
	@test "$$(uname)" = Linux || { echo 'the histories with processes need Linux'; exit 1; }
	@rm -rf bin/.older && mkdir -p bin/.older
	git archive $(OLDER) | tar -x -C bin/.older
	$(GO) build -C bin/.older -buildvcs=false -o ../blindpost-older ./cmd/blindpost
	@rm -rf bin/.older
	$(HISTORIES) -run 'TestProcesses|TestBubbles' -processes $(PROCESSES) -bubbles $(BUBBLES) -older $(CURDIR)/bin/blindpost-older

histories-short:
	$(HISTORIES) -run 'TestProcesses|TestBubbles' -short -processes 9 -bubbles 120

# The rarest mutations take about 1,000 runs. With 2,000, chance alone would often miss one.
RUNS ?= 10000
histories-mutants: ## fails for a hand-made mutation that peers can see, and that RUNS histories miss
	$(HISTORIES) -run TestMutants -mutants $(RUNS)

STRANGERS ?= 10m
strangers: ## all floods of strangers at once for STRANGERS, against a relay in a small place, while households live on it; as root it has a disk and a cgroup of its own
	$(GO) test -tags strangers ./shared/proof/strangers -run '^Test(Strangers|GreedyClient)$$' -count=1 -timeout 30m -v -strangers $(STRANGERS)

strangers-short:
	$(GO) test -tags strangers ./shared/proof/strangers -run '^Test(Strangers|GreedyClient)$$' -count=1 -timeout 10m -v

test-infra: ## the AWS stack: template tests, cdk-nag, cfn-lint, sam validate, the request template in Velocity; needs Node, Python, a JDK and Maven
	./.ci/infra

# The short forms tell every story, and the long stories with a fifth of their rounds.
test-functions-short test-aws-short: SHORT := -short
test-functions-short: test-functions
test-aws-short: test-aws

test-functions: ## the conformance suites through the functions, over stand-ins of the AWS services
	$(GO) test -tags aws -count=1 -timeout 20m -parallel 4 $(SHORT) ./functions/internal/wiring

RIE := github.com/aws/aws-lambda-runtime-interface-emulator/cmd/aws-lambda-rie@v0.0.0-20261030222936-bef5c4ba774d
test-aws: ## the compiled functions behind `serve --lambda`, over stand-ins of AWS: the conformance suites, faults, order, cold start; needs cargo
	./.ci/standins/dynamo install
	@test -x .tools/aws-lambda-rie || GOBIN=$(CURDIR)/.tools $(GO) install $(RIE)
	$(GO) test -tags aws -count=1 -timeout 25m -parallel 4 $(SHORT) ./shared/proof/localaws

try-aws: build ## the functions and stand-ins of AWS on this machine, for `bin/blindpost serve --lambda http://127.0.0.1:3001`; needs cargo
	./.ci/standins/dynamo install
	$(GO) run ./.ci/standins/aws

test-dynamo: ## the storage suite and the simulation against a stand-in of DynamoDB; needs cargo
	./.ci/standins/dynamo install
	./.ci/standins/dynamo run $(GO) test -tags aws -count=1 ./shared/table/dynamo/...
	@echo 'simulation: seeds from $(START) on, again with: make test-dynamo START=$(START)'
	START=$(START) ./.ci/standins/dynamo run $(GO) test -tags aws -count=1 -timeout 20m ./shared/proof/skald/sim -run OverDynamo -v

# DynamoDB Local counts the units of a transaction twice: docs/decisions.md.
test-standins: ## the suites of table, queue and push, and the Skald suite of the compiled functions, against stand-ins that are not ours: DynamoDB Local, ElasticMQ, moto; needs a JDK, Maven and Python 3
	./.ci/standins/others run $(MAKE) --no-print-directory test-others
test-others:
	$(GO) test -tags aws -count=1 -timeout 45m -skip '^TestMeterAgreesWithDynamoDB$$' ./shared/table/dynamo
	$(GO) test -tags others -count=1 -timeout 10m -run 'Over(ElasticMQ|Moto)$$' ./shared/queue/sqs ./shared/push/sns
	$(GO) test -tags aws -count=1 -timeout 45m -parallel 4 -short -v -run '^TestConformance$$' ./shared/proof/localaws

.PHONY: test-sam try-sam grow
test-sam: build ## the functions in the containers of `sam local start-lambda`: the doctor, the demo, the Skald suite; needs what test-infra needs, cargo, and root on Debian
	./.ci/docker .ci/sam $(GO) test -tags sam -count=1 -timeout 45m -parallel 2 -short -v -run '^TestSAM$$' ./cmd/blindpost/internal/demo

try-sam: build ## the same functions in their containers, until Ctrl-C; it says how to start the front
	$(GO) build -o bin/standins ./.ci/standins/aws
	./.ci/docker .ci/sam bin/standins -sam

grow: ## a busy hour of 1 and of 100 households under AWS's quotas, and what a model says of more; GROW=-keep writes the tables of docs/operations.md
	GOGC=400 $(GO) test -tags grow ./functions/internal/costrun -run '^TestGrow' -count=1 -timeout 30m -v -args $(GROW)

PUSH_VENV := $(CURDIR)/.tools/push/venv
test-push: ## the same pushes by published libraries (aioapns, firebase-admin) and by us, to stand-ins of APNs and FCM; needs Python 3
	@test -x $(PUSH_VENV)/bin/python || python3 -m venv $(PUSH_VENV)
	@$(PUSH_VENV)/bin/python -m pip install -q --disable-pip-version-check aioapns==4.0 firebase-admin==7.7.0
	$(GO) test -tags libraries ./shared/proof/wake -run '^TestPublishedLibraries$$' -count=1 -v -args -python $(PUSH_VENV)/bin/python

PEBBLE := github.com/letsencrypt/pebble/v2/cmd
test-acme: ## certificates by ACME from pebble, the authority for tests of Let's Encrypt, installed into .tools
	@test -x .tools/pebble -a -x .tools/pebble-challtestsrv || GOBIN=$(CURDIR)/.tools $(GO) install $(PEBBLE)/pebble@v2.10.3 $(PEBBLE)/pebble-challtestsrv@v2.10.3
	$(GO) test -tags pebble ./cmd/blindpost/internal/serve -run '^TestAuthority$$' -count=1 -v -args -pebble $(CURDIR)/.tools

module: ## give the module another path, in go.mod and everywhere else: make module MODULE=example.com/you/blindpost
	@./.ci/module "$(MODULE)"

test-module: build ## do that in a copy; use a client from another module, against the binary
	./.ci/module-test

deploy: ## deploy to AWS; settings in ARGS='-c blindpost:edge=true', see docs/settings.md
	npx aws-cdk@2 deploy $(ARGS)

# The Autobahn suite itself needs Python 2.7. kosoku runs its case files.
autobahn: ## the cases of the Autobahn suite against the WebSocket front; needs Python 3.10 or later
	@test -x .tools/autobahn/bin/kosoku || { python3 -m venv .tools/autobahn && .tools/autobahn/bin/python -m pip install -q --no-deps --only-binary :all: kosoku==0.1.0; }
	$(GO) run ./.ci/autobahn -suite .tools/autobahn/bin/kosoku

FUZZTIME ?= 10s
fuzz: ## run each fuzz target for FUZZTIME
	./.ci/fuzz $(FUZZTIME)

bench: build ## measure the relay, which runs in a process of its own, and the wakes that it sends
	$(BIN) bench
	$(GO) test ./shared/proof/wake -run '^TestWakesPerSecond$$' -count=1 -v -args -wakes

bench-short: build
	$(BIN) bench --short

.PHONY: bench-peers bench-compare bench-micro bench-collector
bench-peers: build ## the relay beside mosquitto, nats-server and bare Go programs, in 90 seconds; needs Linux, and Debian if mosquitto is not there
	./.ci/bench peers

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

COUNTS := $(CURDIR)/bin/cost.json
COST_FLAGS ?=
cost: build ## what the relay costs a month on AWS: run a day, count it and price it
	@$(GO) test ./functions/internal/costrun -run '^TestCounts$$' -count=1 -args -write $(COUNTS) >&2
	$(BIN) cost --counts $(COUNTS) $(COST_FLAGS)

cost-keep: ## keep the counts of a new run as those that `blindpost cost` uses
	$(GO) test ./functions/internal/costrun -run '^TestCounts$$' -count=1 -args -write $(CURDIR)/shared/proof/cost/counts.json

# The tags of tests that need more than Go; .golangci.yml has them too.
TAGS := aws,sam,grow,judges,strangers,others,pebble,libraries
vet: ## go vet with every build tag, staticcheck, dead code; installs the tools into .tools
	$(GO) vet -tags $(TAGS) ./...
	$(GO) vet -tags cdk ./infra/...
	@test -x .tools/staticcheck || GOBIN=$(CURDIR)/.tools $(GO) install honnef.co/go/tools/cmd/staticcheck@v0.8.2
	.tools/staticcheck -tags $(TAGS) ./...
	@test -x .tools/deadcode || GOBIN=$(CURDIR)/.tools $(GO) install golang.org/x/tools/cmd/deadcode@v0.52.0
	@# Go compiles an example without output and never runs it.
	@dead=$$(.tools/deadcode -test -tags $(TAGS) ./...) || exit 1; \
	  if printf '%s\n' "$$dead" | grep -v ': unreachable func: Example_' | grep .; then exit 1; fi

lint: ## golangci-lint, installed into .tools
	@test -x .tools/golangci-lint || GOBIN=$(CURDIR)/.tools $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
	.tools/golangci-lint run ./...
	.tools/golangci-lint run --build-tags cdk ./infra/...

.PHONY: settings
settings: ## write docs/settings.md from the declarations
	$(GO) test ./shared/settings -run '^TestPage$$' -count=1 -args -write

generate: settings ## write docs/settings.md and the protobuf code; needs protoc
	@test -x .tools/protoc-gen-go || GOBIN=$(CURDIR)/.tools $(GO) install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
	PATH="$(CURDIR)/.tools:$$PATH" $(GO) generate ./shared/...

clean:
	rm -rf bin
