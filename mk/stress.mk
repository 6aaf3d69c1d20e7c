# Real time and real processes: the race detector, repeated tests, faults, floods and fuzzing.
.PHONY: race soak chaos chaos-short fuzz

# Tests of the commands start their own binary, also as a background process whose output nobody reads. So every
# process reports into a file. None sleeps before it exits, which by default takes a second.
RACE_REPORTS := $(CURDIR)/bin/race
# costrun is left out, because it simulates whole days of the handlers that wiring's tests cover.
RACE_all = $(filter-out %/costrun,$(shell $(GO) list ./cmd/... ./internal/... ./shared/...))
# The packages with the most concurrency, which CI checks in every run.
RACE_core := ./cmd/blindpost/internal/computer/daemon/... $(addprefix ./shared/,client/skald gateway/server lambda/wiring queue/local queue/sqs relay/core relay/mailbox standalone)
RACE_rest = $(filter-out $(shell $(GO) list $(RACE_core)),$(RACE_all))
RACE ?= all
RACE_PACKAGES ?= $(RACE_$(RACE))
race: export CGO_ENABLED = 1
race: export GORACE = atexit_sleep_ms=0 log_path="$(RACE_REPORTS)/report"
race: export LONG_TESTS = 1
race: ## test the relay, the commands and the libraries under the race detector; RACE=core or RACE_PACKAGES selects some packages
	@rm -rf '$(RACE_REPORTS)' && mkdir -p '$(RACE_REPORTS)'
	$(GO) test $(UNCACHED) -race -short -timeout 25m $(RACE_PACKAGES); \
	  status=$$?; ! cat '$(RACE_REPORTS)'/report.* 2>/dev/null && exit $$status

# The commands' scripts, and the packages that run goroutines or sockets. The longest come first.
SOAK_PACKAGES ?= ./cmd/blindpost $(RACE_core) $(addprefix ./cmd/blindpost/internal/computer/,ask backend bridge run) \
  ./internal/test/*/scenarios $(addprefix ./shared/,client/... dialect/... gateway/... push/... relay/... table/bolt)
SOAKTIME ?= 20m
soak: ## repeat the concurrent tests and the commands' scripts for SOAKTIME, to find rare races; SOAK_PACKAGES selects others
	@packages=$$($(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $(SOAK_PACKAGES)) && \
	  $(GO) run ./internal/test/soak -time $(SOAKTIME) -p $(PACKAGES_AT_ONCE) $$packages

CHAOS ?= Faults|Floods
chaos-short: SHORT := -short
chaos-short: chaos
chaos: ## inject faults into the running binary, and flood it with unknown clients, for about 16 minutes; CHAOS=Faults or Floods selects one; as root, the flooded relay gets its own disk and cgroup
	$(GO) test ./internal/test/chaos -run '^Test($(CHAOS))$$' -count=1 -timeout 40m -v -chaos $(SHORT)

FUZZTIME ?= 10s
fuzz: ## run each fuzz test for the duration FUZZTIME
	./.ci/fuzz $(FUZZTIME)
