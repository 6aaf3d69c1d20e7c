# Blindpost. `make help` lists the main targets; the others are in mk/. Every target installs
# what it needs. `make run`, `make demo` and `make test` need nothing but Go.

export GO ?= go
BIN     := bin/blindpost
VERSION ?= $(shell packaging/version)
LDFLAGS := -s -w -X main.version=$(VERSION) -X main.commit=$(shell packaging/commit)

# Binaries need no libc of the machine that they run on.
export CGO_ENABLED ?= 0
# Binaries name no folder of this machine. Tests are built in the same way, or each package would
# be compiled twice.
export GOFLAGS += -trimpath
# `make vet` runs all checks. The few of `go test` have their own cache, and would analyse every package again.
GOFLAGS += -vet=off

# START is the first seed of simulations and property tests. It is fixed, so that a run can be
# repeated; only the searches for new schedules take it from the clock.
ifndef START
START := 1
sim sometimes: START := $(shell date +%s)000
else
# rapid reads its seed too early for the cache of go test to notice.
UNCACHED := -count=1
endif
export START
export RAPID_SEED = $(START)

include $(wildcard mk/*.mk)
.DEFAULT_GOAL := run

.PHONY: run demo build test test-slow test-mutations clean help help-all

run: build ## start the relay, with its data in ./blindpost-data and a phone at http://localhost:21843/try/
	$(BIN) serve --try --try-listen 127.0.0.1:21843

demo: build ## show a relay, an agent and two phones at work, with over 30 checks
	$(BIN) demo

build: ## build bin/blindpost, with the Lambda functions inside it
	packaging/build $(BIN) -ldflags '$(LDFLAGS)'

# What `make test` leaves to test-slow and test-mutations: tests that build a binary, and those
# that take several seconds of processor time.
BINARY_TESTS := TestLargePictures TestConformanceBinary TestAelosConformanceBinary TestAgentknockConformanceBinary \
  TestBinaryWakesPhones TestPushCommands TestNotifyExample
LONG_TESTS := TestADayOfPictures TestPipeGibibyte TestHouseholdsAddUp TestReconnects TestEndsAndAHostileRelay \
  TestAllHouseholdsAreLookedAtInTheirHalfHour TestSweepGoesOnWhereTheLastHasStopped TestKilledWhileScrubbing \
  TestASeedIsASchedule TestSimulationOverBolt TestAgentknockPairingsStay TestThousandFaultsOfPush
either = $(subst $() ,|,$(strip $(1)))
SLOW_TESTS := $(call either,$(BINARY_TESTS) $(LONG_TESTS))
MUTATION_TESTS := $(call either,TestMutations TestFaultsOfAcknowledgedDelivery TestFaultsOfAFullMailbox TestExceptionsHideNoFault TestExcusesAreBounded)
# Runs the tests that match a pattern, in all packages that have one.
test_only = $(GO) test $(UNCACHED) -timeout 30m -parallel 8 -run '^($(1))$$' \
  $$(grep -rlE '^func ($(1))\(' --include='*_test.go' ./cmd ./functions ./internal ./shared | xargs -n1 dirname | sort -u)

# Many packages mostly wait, so twice as many as there are cores run at once, the longest first.
PACKAGES_AT_ONCE ?= $(shell echo $$((2 * $$(getconf _NPROCESSORS_ONLN))))
test: ## run the unit, conformance and simulation tests; START=n for other seeds
	$(GO) test $(UNCACHED) -timeout 9m -p $(PACKAGES_AT_ONCE) -parallel 8 \
	  -skip '^($(SLOW_TESTS)|$(MUTATION_TESTS))$$' ./shared/proof/... ./...

test-slow: ## the conformance suites against the binary, which they also kill, and other long tests
	$(call test_only,$(SLOW_TESTS))

test-mutations: ## the simulations have to find every planted fault
	$(call test_only,$(MUTATION_TESTS))

clean: ## remove bin/
	rm -rf bin

MAIN_TARGETS := run demo run-lambda demo-lambda build install test lint sim bench cost deploy
# Prints each target that matches a pattern, with the text behind its ##.
describe = sed -n 's/^\($(1)\):.*\#\# /\1 /p' $(MAKEFILE_LIST) | while read -r name text; do printf '  %-$(2)s %s\n' "$$name" "$$text"; done

help:
	@$(foreach target,$(MAIN_TARGETS),$(call describe,$(target),11);)
	@printf '\n`make help-all` lists the other targets too, `.ci/run --list` the steps of CI.\n'

help-all:
	@$(call describe,[a-z-]*,18) | sort
