package agents

// This file is about the coding agents that have no adapter, but load the hooks of Claude Code.

// IsForeign reports whether an input is from Copilot CLI, which also runs a project's hooks for Claude Code.
func (in Input) IsForeign() bool {
	copilot := in.hasAny("hookName", "sessionId") || (in.hasAny("timestamp") && in.hasAny("stop_reason"))
	return copilot && !in.isFromClaudeOrCodex()
}

// borrowsClaudeSettings reports whether an input is from Copilot CLI, Gemini CLI or Cursor.
func (in Input) borrowsClaudeSettings() bool {
	return in.hasAny("timestamp", "cursor_version") && !in.isFromClaudeOrCodex()
}

// isFromClaudeOrCodex reports whether an input has a member that only these two send. It takes precedence over the
// members that identify other coding agents, because a later Claude Code or Codex may send those too.
func (in Input) isFromClaudeOrCodex() bool {
	return in.hasAny("prompt_id", "turn_id", "permission_mode") || in.Event() == PermissionRequest
}

// Denial returns the answer that denies a call, for an event at which a hook that fails or says nothing lets the
// call run. For other events it returns nil.
func Denial(event, reason string) map[string]any {
	switch event {
	case "PreToolUse":
		return object{"hookSpecificOutput": object{"hookEventName": event, "permissionDecision": "deny", "permissionDecisionReason": reason}}
	case "BeforeTool": // Gemini CLI
		return object{"decision": "deny", "reason": reason}
	}
	return nil
}
