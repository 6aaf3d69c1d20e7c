package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"blindpost/functions/internal/localstack"
	"blindpost/functions/internal/wiring"
	"blindpost/internal/transcript"
)

func TestDemo(t *testing.T) {
	var stdout, stderr transcript.Log
	err := run(t.Context(), options{demo: true, stdout: &stdout, stderr: &stderr})
	out := stdout.String()
	if err != nil {
		t.Fatalf("run() = %v, want nil; it printed\n%s%s", err, out, stderr.String())
	}
	for _, want := range []string{
		`\$connect +connect +wrote connection`,
		`\$default auth.* message +wrote .*namespace.*sent auth_ok`,
		`\$default message.* message +wrote .*message.*queued job push`,
		`job push.* message .*pushed by SNS`,
		`deleted message`,
		`\$default authorize.*deleted .*member.*closed connection`,
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the demo printed no match for %s:\n%s", want, out)
		}
	}
	// Keys, ids and ciphertext would show as long words.
	unwanted := regexp.MustCompile(demoDevice + "|" + demoText + "|" + localstack.UnknownKind + `|[A-Za-z0-9+/=]{20}`)
	if found := unwanted.FindString(out); found != "" {
		t.Errorf("the demo printed %q, want only names of known types", found)
	}
}

func TestIdleSchedulePrintsNothing(t *testing.T) {
	var out transcript.Log
	s, err := newServer(options{environ: []string{"BLINDPOST_TRY_LISTEN=" + anyPort}, stdout: &out, stderr: &out})
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	for range 3 {
		s.ahead.Add(int64(time.Minute))
		if err := s.stack.Tick(); err != nil || out.String() != "" {
			t.Fatalf("Tick() = %v and printed %q, want nil and nothing", err, out.String())
		}
	}
}

func TestInvocationWithoutEffectSaysSo(t *testing.T) {
	i := &localstack.Invocation{Function: wiring.Message, Trigger: localstack.DefaultRoute}
	if got := lineOf(i, nil, nil); !strings.HasSuffix(got, " changed nothing\n") {
		t.Errorf("lineOf() = %q, want it to end in %q", got, "changed nothing")
	}
}
