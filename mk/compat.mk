APIDIFF := golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
COMPAT ?=

.PHONY: test-compat
test-compat: ## this tree against the releases, see docs/compatibility.md; COMPAT=API for one part; needs the history of git, Node and cargo
	@test -x .tools/apidiff || GOBIN=$(CURDIR)/.tools $(GO) install $(APIDIFF)
	$(GO) test -tags judges ./shared/proof/upgrade -run '^TestCompat$(COMPAT)' -count=1 -timeout 20m

.PHONY: test-upgrade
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
