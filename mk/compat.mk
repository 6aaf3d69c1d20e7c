APIDIFF := golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f
COMPAT ?=

.PHONY: test-compat
test-compat: ## this tree against the releases, see docs/compatibility.md; COMPAT=API for one part; needs the history of git, Node and cargo
	@test -x .tools/apidiff || GOBIN=$(CURDIR)/.tools $(GO) install $(APIDIFF)
	$(GO) test -tags judges ./shared/proof/upgrade -run '^TestCompat$(COMPAT)' -count=1 -timeout 20m
