//go:build unix

// Peers compares Blindpost with its last release, ntfy, nats-server, Centrifugo, mosquitto and bare Go
// programs, in rounds in which they take turns. The bare programs do only what no relay can leave out,
// so they show what this machine can do at all.
//
//	peers [-rounds N] [-only PREFIX,...] BLINDPOST RELEASE
//
// The peers, strace, node and chromium must be on the PATH. It needs Linux. `make bench-peers` runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"
)

func main() {
	rounds := flag.Int("rounds", 3, "how often each server is measured")
	only := flag.String("only", "", "run the comparisons whose names begin with one of these `prefixes`")
	flag.Parse()
	err := errors.New("usage: peers [-rounds N] [-only PREFIX,...] BLINDPOST RELEASE")
	switch args := flag.Args(); {
	case *rounds < 1:
		err = fmt.Errorf("the number of rounds is %d, and must be at least 1", *rounds)
	case len(args) == 2:
		err = run(args[0], args[1], *only, *rounds)
	case len(args) == 3: // see bare
		err = serveBare(args[0], args[1], args[2])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(binary, released, only string, rounds int) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	debug.SetGCPercent(400)
	binary, err := filepath.Abs(binary)
	released, errReleased := filepath.Abs(released)
	if err := errors.Join(err, errReleased); err != nil {
		return err
	}
	chosen, err := choose(comparisons(binary, released), only)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(filepath.Dir(binary), "peers-") // on a disk, as /tmp may not be
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	p, err := newWorkspace(dir)
	if err != nil {
		return err
	}
	sync, err := fsync(dir)
	if err != nil {
		return err
	}
	var table []line
	for _, c := range chosen {
		var lines []line
		if lines, err = c.run(ctx, p, rounds, os.Stderr); err != nil {
			break // what took minutes to measure is still printed
		}
		table = append(table, lines...)
	}
	err = errors.Join(err, printTable(os.Stdout, table))
	fmt.Printf(notes, rounds, sync.Microseconds())
	return err
}

// choose returns the comparisons whose names begin with one of the prefixes in only.
func choose(all []comparison, only string) ([]comparison, error) {
	prefixes := strings.Fields(strings.ReplaceAll(only, ",", " "))
	if len(prefixes) == 0 {
		return all, nil
	}
	for _, prefix := range prefixes {
		if !slices.ContainsFunc(all, func(c comparison) bool { return strings.HasPrefix(c.name, prefix) }) {
			return nil, fmt.Errorf("no comparison begins with %q; there are %s", prefix, strings.Join(names(all), ", "))
		}
	}
	return slices.DeleteFunc(all, func(c comparison) bool {
		return !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(c.name, prefix) })
	}), nil
}

func names(all []comparison) (names []string) {
	for _, c := range all {
		names = append(names, c.name)
	}
	return names
}

const notes = `
Figures are medians of %d rounds. A ratio is Blindpost / peer within one round. CPU is the server's or the command's.
A write of 4 KiB with its fsync waits %d us (median). A commit of Blindpost has two.

As they are set up here:
` + release + `      is Blindpost's newest release
ntfy         prints its help for the start; its subscriber and its server idle without TLS
nats-server  authenticates nobody, checks no permission, stores nothing and does not name the sender
JetStream    is nats-server with one stream and an fsync for each message; it detects no duplicate
Centrifugo   authenticates nobody and stores nothing; unlike the others it answers each live message
mosquitto    speaks MQTT without WebSocket, authenticates nobody and stores nothing
bare Go      does the I/O alone; WebSocket and a signature only for authentication, and one bbolt
             item for each frame of an exchange
`

// fsync returns the median time that it takes to write and sync 4 KiB in dir.
func fsync(dir string) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, "fsync"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	page := make([]byte, 4096)
	times := make([]time.Duration, 101)
	for i := range times {
		began := time.Now()
		_, err := f.WriteAt(page, 0)
		if err := errors.Join(err, f.Sync()); err != nil {
			return 0, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}
