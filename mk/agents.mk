.PHONY: test-agents
test-agents: build ## test the hook and the MCP server with the real Claude Code, Codex and OpenCode; needs Linux with user namespaces, and npm
	./.ci/agents
	$(GO) test -tags agents -count=1 -timeout 20m -parallel 4 -run '^Test$(AGENT)' ./internal/test/codingagents \
	  -args -blindpost $(CURDIR)/$(BIN) -agents $(CURDIR)/.tools/agents/bin
