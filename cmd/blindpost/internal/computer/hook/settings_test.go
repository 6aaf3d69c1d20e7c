package hook

import (
	"bytes"
	"encoding/json"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/agents"
)

// foreignSettings generates a user's file, whose hooks are not ours.
var foreignSettings = rapid.Custom(func(t *rapid.T) []byte {
	commands := rapid.SampledFrom([]any{"say done", "blindpost notify x", "log && blindpost hook", "echo <é> & more", "", 7, nil})
	entries := rapid.Map(commands, func(command any) any { return object{"type": "command", "command": command} })
	groups := rapid.OneOf(
		rapid.Map(rapid.SliceOfN(entries, 0, 3), func(list []any) any { return object{"matcher": "Bash", "hooks": list} }),
		rapid.SampledFrom([]any{"text", nil, object{}, object{"hooks": 1}}))
	events := rapid.SampledFrom([]string{"Stop", "PermissionRequest", "PreCompact"})
	settings := rapid.MapOfN(rapid.SampledFrom([]string{"model", "Hooks", "é", ""}), rapid.OneOf(rapid.String().AsAny(), rapid.Int().AsAny()), 0, 3).Draw(t, "others")
	if hooks := rapid.MapOfN(events, rapid.SliceOfN(groups, 1, 3), 0, 3).Draw(t, "hooks"); len(hooks) > 0 {
		settings["hooks"] = hooks
	}
	doc := indented(agents.Encode(settings), rapid.SampledFrom([]string{"  ", "\t", "    "}).Draw(t, "indent"))
	if rapid.Bool().Draw(t, "CRLF") {
		doc = bytes.ReplaceAll(doc, []byte("\n"), []byte("\r\n"))
	}
	return doc
})

func TestInstallingAndUninstallingRestoresAnyFile(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		original := foreignSettings.Draw(t, "settings")
		a, _ := agents.Find(rapid.SampledFrom([]string{"claude", "codex"}).Draw(t, "agent"))
		c := newCommand(cli.Env{})
		doc := original
		for range rapid.IntRange(1, 3).Draw(t, "installations") {
			c.replies = rapid.Bool().Draw(t, "replies")
			var err error
			if doc, err = c.withHook(a, doc, ""); err != nil {
				t.Fatal(err)
			}
			if again, _ := c.withHook(a, doc, ""); !bytes.Equal(again, doc) {
				t.Fatalf("a second installation changes %s to %s", doc, again)
			}
		}
		restored, ours, err := editHooks(doc, nil)
		if err != nil || len(ours) != len(a.Hooks(c.replies)) || !bytes.Equal(restored, original) {
			t.Fatalf("%d entries were removed, and leave %s: %v, want all of ours removed, leaving %s", len(ours), restored, err, original)
		}
	})
}

func TestAnotherHookKeepsItsSpelling(t *testing.T) {
	const command = "\"say <\u2028\u2029> \\u2028\""
	claude, _ := agents.Find("claude")
	doc := `{"hooks":{"Stop":[{"hooks":[{"command":` + command + `}]}]}}`
	edited, err := newCommand(cli.Env{}).withHook(claude, []byte(doc), "")
	if err != nil || !bytes.Contains(edited, []byte(command)) {
		t.Errorf("withHook = %+q, %v, want it to contain %+q", edited, err, command)
	}
}

func TestADamagedFileIsRefusedOrKeepsItsValues(t *testing.T) {
	claude, _ := agents.Find("claude")
	rapid.Check(t, func(t *rapid.T) {
		doc := foreignSettings.Draw(t, "settings")
		doc[rapid.IntRange(0, len(doc)-1).Draw(t, "at")] = rapid.SampledFrom([]byte(`{}[]",: 1`)).Draw(t, "byte")
		edited, err := newCommand(cli.Env{}).withHook(claude, doc, "")
		if err != nil {
			return
		}
		restored, _, _ := editHooks(edited, nil)
		var before, after any
		if json.Unmarshal(doc, &before) != nil || json.Unmarshal(restored, &after) != nil || !reflect.DeepEqual(before, after) {
			t.Fatalf("%s has become %s, want the same values", doc, restored)
		}
	})
}

func TestOurLinesAreRecognisedWithAnyPath(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no POSIX lines")
	}
	parts := rapid.SliceOfN(rapid.SampledFrom([]string{"a", " ", "'", "’", `"`, "$x", "&", ";", "(", ")", "é", "/", "`", "#"}), 0, 8)
	rapid.Check(t, func(t *rapid.T) {
		dir := "/" + strings.Join(parts.Draw(t, "directory"), "")
		words := []string{dir + "/blindpost", "hook", "--state", dir, "--headless=off"}
		installed, _ := installedLine(words)
		for _, line := range []string{installed, posixLine(words), powerShellLine(words)} {
			if got := ownCommand(line); !slices.Equal(got, words) {
				t.Fatalf("ownCommand(%s) = %q, want %q", line, got, words)
			}
		}
	})
}

func TestPowerShellGetsTheCallOperator(t *testing.T) {
	const want = `if (Test-Path -LiteralPath 'C:/Ada''s tools/blindpost.exe') { & 'C:/Ada''s tools/blindpost.exe' hook --wait 1m0s; exit $LASTEXITCODE }`
	if got := powerShellLine([]string{"C:/Ada's tools/blindpost.exe", "hook", "--wait", "1m0s"}); got != want {
		t.Errorf("powerShellLine = %s, want %s", got, want)
	}
}
