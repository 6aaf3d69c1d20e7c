package chat

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/shared/client/skald"
	"blindpost/shared/gateway"
)

func TestReadLines(t *testing.T) {
	huge := strings.Repeat("y", maxLine+1)
	for _, c := range []struct {
		name, input string
		want        []line
	}{
		{"nothing", "", nil},
		{"two lines", "one\ntwo\n", []line{{text: "one"}, {text: "two"}}},
		{"no end of the last line", "one\ntwo", []line{{text: "one"}, {text: "two"}}},
		{"Windows", "one\r\n\r\n", []line{{text: "one"}, {text: ""}}},
		{"longer than a buffer", strings.Repeat("x", 70_000) + "\n", []line{{text: strings.Repeat("x", 70_000)}}},
		{"too long", huge + "\nnext\n", []line{{tooLong: true}, {text: "next"}}},
		{"much too long", huge + huge + huge, []line{{tooLong: true}}},
		{"not UTF-8", "a\xffb\n", []line{{text: "a\uFFFDb"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []line
			for l := range readLines(t.Context(), strings.NewReader(c.input)) {
				if l.at.IsZero() {
					t.Error("readLines returned a line without a time")
				}
				l.at = time.Time{}
				got = append(got, l)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got %d lines, want %d, or their text differs", len(got), len(c.want))
			}
		})
	}
}

func TestReadLinesEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	lines := readLines(ctx, bufio.NewReader(strings.NewReader("one\ntwo\nthree\n")))
	<-lines
	cancel()
	n := 0
	for range lines {
		n++
	}
	if n > 1 {
		t.Errorf("readLines gave %d lines after its context was cancelled, want at most 1", n)
	}
}

func TestCutCommand(t *testing.T) {
	for _, c := range []struct {
		text, name, rest string
		ok               bool
	}{
		{"hello", "", "", false},
		{"/quit", "quit", "", true},
		{"/to 2  hello there ", "to", "2  hello there", true},
		{"//etc/hosts", "", "", false},
		{"/", "", "", true},
	} {
		name, rest, ok := cutCommand(c.text)
		if name != c.name || rest != c.rest || ok != c.ok {
			t.Errorf("cutCommand(%q) is %q, %q, %v, want %q, %q, %v", c.text, name, rest, ok, c.name, c.rest, c.ok)
		}
	}
}

func TestEveryRelayErrorHasWords(t *testing.T) {
	for _, code := range []string{
		skald.CodeChallengeTimeout, skald.CodeInvalidSignature, skald.CodeUnauthorized,
		skald.CodeNotFound, skald.CodePairingClosed, skald.CodeRateLimited,
		skald.CodePayloadTooLarge, skald.CodeQueueFull, skald.CodeBadRequest,
	} {
		words := dial.Explain(fmt.Errorf("wrapped: %w", &skald.RelayError{Code: code, Message: "from the relay"}))
		if !strings.Contains(words, ` (the relay says "from the relay")`) || strings.Contains(words, code) {
			t.Errorf("%s is explained as %q, want the relay's message and no error code", code, words)
		}
	}
}

func TestExplain(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{&skald.RelayError{Code: "new_code", Message: "\x1b[31mred"}, `relay error: "new_code"`},
		{&skald.RelayError{Code: skald.CodeRateLimited, Message: "\x1b[2J\nBye.\u202e"}, `"\x1b[2J\nBye.\u202e"`},
		{fmt.Errorf("dial: %w", syscall.ECONNREFUSED), "nothing is listening"},
		{fmt.Errorf("x: %w", skald.ErrReplaced), "only one can be connected"},
		{&skald.CloseError{Code: gateway.CloseGoingAway}, "shutting down"},
		{&skald.CloseError{Code: gateway.ClosePolicy, Reason: "rev\x07oked"}, "rev\uFFFDoked"},
		{&skald.CloseError{Code: gateway.CloseInternal}, "ended the connection"},
		{errors.New("plain \x1b[1m"), "plain \uFFFD[1m"},
	} {
		got := dial.Explain(c.err)
		if !strings.Contains(got, c.want) || strings.ContainsRune(got, '\x1b') {
			t.Errorf("%v is explained as %q, want %q", c.err, got, c.want)
		}
	}
}

func TestPayloadText(t *testing.T) {
	payload := func(kind skald.Kind, body string) skald.Payload {
		return skald.Payload{Kind: kind, Body: []byte(body)}
	}
	for _, c := range []struct {
		p    skald.Payload
		want string
	}{
		{payload(kindChat, `{"text":"hi"}`), "hi"},
		{payload(kindChat, `{"text":7}`), `[chat] {"text":7}`},
		{payload(kindChat, ``), "[chat]"},
		{payload(skald.KindNotification, `{"title":"Skald","body":"done"}`), "done"},
		{payload(skald.KindInboxUpdate, `{"badge":0,"approvals":[],"clarifications":[],"elicitations":[]}`), "[the agent has no open questions]"},
		{payload(skald.KindInboxUpdate, `{"badge":2,"approvals":[{"summary":"pay?"}],"clarifications":[{"question":"now?"}]}`),
			"[the agent's open questions: 2; /approve, /reject and /answer are for the newest, listed first]\n- pay?\n- now?"},
		{payload("approval_response", `{"decision": "approved"}`), `[approval_response] {"decision":"approved"}`},
	} {
		if got := payloadText(c.p); got != c.want {
			t.Errorf("%s %s is shown as %q, want %q", c.p.Kind, c.p.Body, got, c.want)
		}
	}
}

func TestStateFile(t *testing.T) {
	dir := t.TempDir()
	e := cli.Env{Environ: []string{"XDG_CONFIG_HOME=/overruled", "XDG_CONFIG_HOME=" + dir}}
	if got, want := e.StateFile("agent"), filepath.Join(dir, "blindpost", "agent.json"); got != want {
		t.Errorf("the state is in %s, want %s", got, want)
	}
}

func TestOnThisComputer(t *testing.T) {
	for url, want := range map[string]bool{
		"wss://localhost:8443/v1/ws": true,
		"wss://127.0.0.1/v1/ws":      true,
		"wss://[::1]:8443/v1/ws":     true,
		"wss://relay.example/v1/ws":  false,
		"://":                        false,
	} {
		if got := onThisComputer(url); got != want {
			t.Errorf("onThisComputer(%s) = %v, want %v", url, got, want)
		}
	}
}
