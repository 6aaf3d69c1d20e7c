package chaos

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
	"time"

	"blindpost/internal/util/port"
)

// The floods run in a process of their own. Otherwise they would delay the goroutines of the
// legitimate clients, and the latencies would say little about the relay.

var (
	targetFlag = flag.String("flood-target", "", "run as the flooding child process, against the relay at this address")
	rootFlag   = flag.String("flood-root", "", "with flood-target: the certificate of the relay")
)

// tally is what a flood has done.
type tally struct {
	Name          string
	Addresses     int
	Done, Refused int64
	Needs         stage
	Effective     int64
}

func (c *floodRun) tally() tally {
	return tally{Name: c.name, Addresses: c.addresses, Done: c.done.Load(), Refused: c.refused.Load(), Needs: c.needs, Effective: c.effective.Load()}
}

func (f tally) check() error {
	if f.Effective == 0 {
		return fmt.Errorf("the flood %s has tested nothing: none of its %d attempts %s", f.Name, f.Done+f.Refused, f.Needs)
	}
	return nil
}

// noSecrets is for the flooding process. It searches no log, and its keys would fill the memory.
type noSecrets struct{}

func (noSecrets) Add(string, []byte) {}

// floodScenario returns the scenario of flood clients, whose relay another process runs.
func floodScenario(t *testing.T, address string, roots *x509.CertPool) *scenario {
	return scenarioOf(t, &Relay{Address: address, TLS: ClientTLS(roots)}, newPayloadCodec(), noSecrets{})
}

// runFloods runs all floods, and prints their tallies as JSON.
func runFloods(t *testing.T) {
	pem, err := os.ReadFile(*rootFlag)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	s := floodScenario(t, *targetFlag, roots)
	ctx, stop := context.WithTimeout(t.Context(), *floodsFlag)
	defer stop()
	var crowds []*floodRun
	var flooding sync.WaitGroup
	for i, f := range floods {
		if *onlyFlag == "" || *onlyFlag == f.name {
			c := &floodRun{scenario: s, number: i, flood: f}
			crowds = append(crowds, c)
			flooding.Go(func() { c.run(ctx) })
		}
	}
	if len(crowds) == 0 {
		t.Fatalf("unknown flood %q", *onlyFlag)
	}
	flooding.Wait()
	var all []tally
	for _, c := range crowds {
		all = append(all, c.tally())
	}
	if err := json.NewEncoder(os.Stdout).Encode(all); err != nil {
		t.Fatal(err)
	}
}

// floodFromChild runs the floods against the relay in a child process.
func floodFromChild(r *Relay, d time.Duration) ([]tally, error) {
	out, err := exec.Command(os.Args[0], "-test.run", "^TestFloods$",
		"-flood-target", r.Address, "-flood-root", r.CertFile, "-floods", d.String(), "-only", *onlyFlag).CombinedOutput()
	var all []tally
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(out)).Decode(&all) // the test's verdict follows
	}
	if err != nil {
		return nil, fmt.Errorf("the flooding process failed: %w\n%s", err, out)
	}
	return all, nil
}

func TestAFloodThatCannotConnectFails(t *testing.T) {
	absent := floodScenario(t, port.Reserve(t), nil)
	for _, f := range floods {
		ctx, stop := context.WithCancel(t.Context())
		run := &floodRun{scenario: absent, flood: f}
		run.addresses = 1
		run.each = 1
		run.pause = time.Millisecond
		run.once = func(ctx context.Context, s *floodClient) error {
			defer stop()
			return f.once(ctx, s)
		}
		run.run(ctx)
		if got := run.tally(); got.Refused == 0 || got.check() == nil {
			t.Errorf("without a relay the tally is %+v, want a refusal and a failed check", got)
		}
	}
}
