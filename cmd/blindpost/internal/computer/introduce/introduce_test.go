//go:build unix

package introduce

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

func TestHostsAreNamedAsTheUserKnowsThem(t *testing.T) {
	for host, want := range map[string]string{
		"nas": "nas", "deploy@web1.example": "web1.example", "ssh://me@pi:2222": "pi", "me@corp.example@box": "box",
		"192.0.2.1": "", "me@2001:db8::1": "", "ssh://[2001:db8::1]:22": "",
	} {
		if target, err := SSH(host); err != nil || target.name != want {
			t.Errorf("%s is called %q (%v), want %q", host, target.name, err, want)
		}
	}
}

func TestJoinsStayWithinTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p joinLimiter
		var times []time.Time
		for i := range 64 {
			if err := p.wait(t.Context(), func() {}); err != nil {
				t.Fatal(err)
			}
			times = append(times, time.Now())
			if i >= joinsPerMinute && time.Since(times[i-joinsPerMinute]) != time.Minute {
				t.Fatalf("join %d comes %v after join %d, want one minute", i, time.Since(times[i-joinsPerMinute]), i-joinsPerMinute)
			}
		}
	})
}

func TestOnlyTheStackOfTheRelayIsDeployed(t *testing.T) {
	const own = "wss://abc.execute-api.eu-west-1.amazonaws.com/v1"
	mock := filepath.Join(t.TempDir(), "blindpost")
	script := "#!/bin/sh\ncase $2 in\nstatus) echo 'relay " + own + "' ;;\ndeploy) echo \"ran $*\" ;;\n*) exit 1 ;;\nesac\n"
	if err := os.WriteFile(mock, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	original := program
	program = func() (string, bool, error) { return mock, true, nil }
	t.Cleanup(func() { program = original })
	for relay, want := range map[string]bool{own: true, strings.Replace(own, "abc", "other", 1): false} {
		var out strings.Builder
		env := cli.Env{Stdout: &out, Stderr: io.Discard, Environ: []string{"HOME=" + t.TempDir()}}
		in := introducer{Env: env, settings: statefile.Settings{Relay: relay}}
		attempted, err := in.admitAtOwnRelay(t.Context(), []*host{{id: "skald/1"}, {id: "skald/2"}})
		ran := strings.Contains(out.String(), "ran aws deploy --region=eu-west-1 --admit=skald/1,skald/2\n")
		if err != nil || attempted != want || ran != want {
			t.Errorf("for %s it attempted %v (%v), and printed %q, want a deployment: %v", relay, attempted, err, &out, want)
		}
	}
}
