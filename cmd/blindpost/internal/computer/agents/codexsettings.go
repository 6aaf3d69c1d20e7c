package agents

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/util/textfile"
)

const (
	codexHooksFile  = "hooks.json"
	codexConfigFile = "config.toml"
)

// codexHasOtherResponder reports whether another hook may answer a prompt. Codex waits for all hooks, and a no wins.
func codexHasOtherResponder(e cli.Env, o origin) bool {
	hooks := 0
	for _, dir := range slices.Compact([]string{codexDir(e), filepath.Join(o.project, ".codex")}) {
		hooks += countPermissionHooks(readSettings(filepath.Join(dir, codexHooksFile)))
	}
	// The configuration has a table for each hook that the user has trusted, also for those of plugins.
	config, _ := textfile.ReadBytes(filepath.Join(codexDir(e), codexConfigFile), textfile.MaxAgentSettings)
	return hooks > 1 || bytes.Count(config, []byte(":permission_request:")) > 1
}

// whyCodexHookIsDisabled says why Codex would not run the installed hooks, or returns "". Codex runs a hook only after
// the user has trusted it, and records that in a table of config.toml. The tables are matched as text in the form that
// Codex writes, which avoids a TOML parser.
func whyCodexHookIsDisabled(e cli.Env, installed []Entry) string {
	file := filepath.Join(codexDir(e), codexConfigFile)
	config, err := textfile.ReadBytes(file, textfile.MaxAgentSettings)
	if errors.Is(err, textfile.ErrTooLarge) {
		return err.Error()
	}
	tables := strings.Split("\n"+string(config), "\n[")
	find := func(texts ...string) string {
		for _, table := range tables {
			if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(table, text) }) {
				return table
			}
		}
		return ""
	}
	isFalse := func(table, key string) bool {
		return regexp.MustCompile(`(?m)^\s*` + key + `\s*=\s*false`).MatchString(table)
	}
	if isFalse(find("features]"), "(codex_)?hooks") || isFalse(tables[0], `features\.(codex_)?hooks`) {
		return "hooks are turned off in " + file
	}
	for _, entry := range installed {
		position := fmt.Sprintf("%s:%s:%d:%d", codexHooksFile, snakeCase(entry.Event), entry.Group, entry.Index)
		table := find(position, trustHash(entry))
		if table == "" {
			return "Codex has not trusted its " + entry.Event + " hook; start Codex, and trust it with /hooks"
		}
		if isFalse(table, "enabled") {
			return "its " + entry.Event + " hook is turned off; turn it on with /hooks in Codex"
		}
	}
	return ""
}

// trustHash is how Codex recognises an entry that the user has trusted: by the hash of its sorted JSON, with the
// defaults filled in.
func trustHash(entry Entry) string {
	members := object{"async": false, "timeout": 600}
	for _, name := range []string{"type", "command", "timeout", "async", "statusMessage"} {
		if value := entry.Members.Get(name); value != nil {
			members[name] = value
		}
	}
	identity := object{"event_name": snakeCase(entry.Event), "hooks": []object{members}}
	if entry.Matcher != "" {
		identity["matcher"] = entry.Matcher
	}
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(canonical(Encode(identity)))))
}

func snakeCase(name string) string {
	return strings.ToLower(regexp.MustCompile(`\B[A-Z]`).ReplaceAllString(name, "_$0"))
}
