// Package codingagents tests `blindpost hook` and `blindpost mcp` under the real Claude Code, Codex
// and OpenCode, with a scripted model and a scripted phone: `make test-agents`.
//
// Each test runs in namespaces of its own, with only loopback, an empty environment, a fresh home
// and a dummy key. It checks whether each tool call has really run.
package codingagents
