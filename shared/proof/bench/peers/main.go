//go:build unix

// Peers prints Blindpost beside mosquitto, nats-server and bare Go programs. The bare programs do
// only what no relay can leave out, so they show what this machine can do at all.
//
//	peers BLINDPOST
//
// mosquitto and nats-server must be on the PATH. It needs Linux. `make bench-peers` runs it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"syscall"
	"text/tabwriter"
	"time"

	"blindpost/shared/proof/bench"
)

const (
	measure = time.Second
	// lonely is the time for a message when each pair has only one under way.
	lonely bench.Key = "lonely_us"
	// sockets is the time for an exchange of which nothing is stored.
	sockets bench.Key = "sockets_us"
)

var rows = []struct {
	key          bench.Key
	text, format string
}{
	{bench.IdlePlain.Resident, "resident bytes per idle connection, plain", "%.0f"},
	{bench.IdleTLS.Resident, "resident bytes per idle connection, TLS", "%.0f"},
	{bench.LiveFew.CPU, "us per forwarded message, TLS, 64 pairs", "%.1f"},
	{lonely, "  with one message of a pair at a time", "%.1f"},
	{bench.AuthPlain.CPU, "us per authentication, plain", "%.0f"},
	{bench.AuthTLS.CPU, "us per authentication, TLS", "%.0f"},
	{bench.AuthResumed.CPU, "us per authentication, TLS resumed", "%.0f"},
	{bench.Exchanges.CPU, "us per Agentknock exchange, durable", "%.0f"},
	{sockets, "  its sockets alone", "%.0f"},
}

func main() {
	err := errors.New("usage: peers BLINDPOST")
	switch len(os.Args) {
	case 2:
		err = run(os.Args[1])
	case 4: // see bare
		err = serveBare(os.Args[1], os.Args[2], os.Args[3])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(blindpost string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	debug.SetGCPercent(400)
	dir, err := os.MkdirTemp(filepath.Dir(blindpost), "peers-") // on a disk, as /tmp may not be
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	p, err := newPlace(dir)
	if err != nil {
		return err
	}
	names, reports := []string{"Blindpost"}, []bench.Report{nil}
	for _, b := range []broker{forwarder, mosquitto, nats} {
		fmt.Fprintln(os.Stderr, b.name)
		r := bench.Report{}
		if err := errors.Join(p.idle(ctx, b, true, r), p.idle(ctx, b, false, r), p.traffic(ctx, b, r)); err != nil {
			return fmt.Errorf("failed to measure %s: %w", b.name, err)
		}
		names, reports = append(names, b.name), append(reports, r)
	}
	if err := p.authFloors(ctx, reports[1]); err != nil {
		return err
	}
	if reports[0], err = ours(ctx, blindpost); err != nil {
		return err
	}
	sync, err := fsync(dir)
	if err != nil {
		return err
	}
	return show(names, reports, sync)
}

func show(names []string, reports []bench.Report, sync time.Duration) error {
	fmt.Print("Times are processor time of the server. Messages have 256 bytes. mosquitto (MQTT, QoS 0),\n" +
		"nats-server and the bare forwarder speak no WebSocket, check no signature and store nothing.\n" +
		"For a durable exchange the bare program writes one item to bbolt for each frame.\n\n")
	t := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	for _, name := range names {
		fmt.Fprintf(t, "\t%11s", name)
	}
	for _, row := range rows {
		fmt.Fprint(t, "\n", row.text)
		for _, r := range reports {
			cell := "-"
			if v, ok := r[row.key]; ok {
				cell = fmt.Sprintf(row.format, v)
			}
			fmt.Fprintf(t, "\t%11s", cell)
		}
	}
	fmt.Fprintf(t, "\n\nA write of 4 KiB with its fsync waits %d us (median). A commit has two.\n", sync.Microseconds())
	return t.Flush()
}

// ours runs the bench of Blindpost.
func ours(ctx context.Context, blindpost string) (bench.Report, error) {
	cmd := exec.CommandContext(ctx, blindpost, "bench", "--json", "--measure", measure.String(), "--only", "live-few,idle,auth,exchanges")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("failed to measure Blindpost: %w", err)
	}
	var all map[bench.Key]any
	err = json.Unmarshal(out, &all)
	r := bench.Report{}
	for k, v := range all {
		if n, ok := v.(float64); ok {
			r[k] = n
		}
	}
	return r, err
}

func fsync(dir string) (time.Duration, error) {
	f, err := os.Create(filepath.Join(dir, "fsync"))
	if err != nil {
		return 0, err
	}
	defer f.Close()
	page, times := make([]byte, 4096), make([]time.Duration, 101)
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
