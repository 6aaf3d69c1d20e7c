.PHONY: test-agents
test-agents: build ## test the hook and the MCP server with the real Claude Code, Codex and OpenCode; needs Linux with user namespaces, and npm
	./.ci/agents
	$(GO) test -tags agents -count=1 -timeout 20m -parallel 4 -run '^Test$(AGENT)' ./internal/test/codingagents \
	  -args -blindpost $(CURDIR)/$(BIN) -agents $(CURDIR)/.tools/agents/bin

.PHONY: test-cards
test-browser: test-cards
test-cards: build ## test the cards of coding agents in Chromium, and save screenshots in bin/screenshots; needs the same as test-app
	./.ci/node chromium
	./.ci/loopback node --test-reporter=spec internal/app/webapp/test/agent-cards.mjs
