// Package codingagents tests `blindpost hook` and `blindpost mcp` under the real Claude Code, Codex
// and OpenCode 1 and 2, with a scripted model and a scripted phone: `make test-agents`.
//
// Each test runs in namespaces of its own, with only loopback, an empty environment, a fresh home
// and a dummy key. It checks whether each tool call has really run. The end of its PID namespace
// also ends the background services that the coding agents have started.
package codingagents
