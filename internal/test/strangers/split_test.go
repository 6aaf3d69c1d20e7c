//go:build linux && strangers

package strangers

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"blindpost/internal/test/chaos"
)

// The floods run in a process of their own. Otherwise they would delay the goroutines of the
// legitimate clients, and the latencies would say little about the relay.

var (
	floodFlag = flag.String("flood", "", "run as the flooding child process, against the relay at this address")
	rootFlag  = flag.String("root", "", "with flood: the certificate of the relay")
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

func TestMain(m *testing.M) {
	flag.Parse()
	if *floodFlag == "" {
		os.Exit(m.Run())
	}
	if err := runFloods(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// runFloods runs all floods, and prints their tallies as JSON.
func runFloods() error {
	pem, err := os.ReadFile(*rootFlag)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	r := &chaos.Relay{Address: *floodFlag, TLS: chaos.ClientTLS(roots)} // the parent process runs it
	ctx, stop := context.WithTimeout(context.Background(), *strangersFlag)
	defer stop()
	var crowds []*floodRun
	var flooding sync.WaitGroup
	for i, f := range floods {
		if *onlyFlag == "" || *onlyFlag == f.name {
			c := &floodRun{relay: r, number: i, flood: f}
			crowds = append(crowds, c)
			flooding.Go(func() { c.run(ctx) })
		}
	}
	if len(crowds) == 0 {
		return fmt.Errorf("unknown flood %q", *onlyFlag)
	}
	flooding.Wait()
	var all []tally
	for _, c := range crowds {
		all = append(all, c.tally())
	}
	return json.NewEncoder(os.Stdout).Encode(all)
}

// floodFromChild runs the floods against the relay in a child process.
func floodFromChild(r *chaos.Relay) ([]tally, error) {
	c := exec.Command(os.Args[0], "-flood", r.Address, "-root", r.CertFile, "-strangers", strangersFlag.String(), "-only", *onlyFlag)
	var said strings.Builder
	c.Stderr = &said
	out, err := c.Output()
	if err != nil {
		return nil, fmt.Errorf("the flooding process failed: %w\n%s", err, said.String())
	}
	var all []tally
	if err := json.Unmarshal(out, &all); err != nil {
		return nil, errors.New("the flooding process printed no valid tallies")
	}
	return all, nil
}

var aelosSecret = strings.Repeat("strangers", 4)
