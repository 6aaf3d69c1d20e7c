// Package bench is `blindpost bench`: it starts relays as child processes, loads them with internal/bench and prints
// the results.
package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/internal/bench"
)

// benchSettings are the flags of `blindpost bench`.
type benchSettings struct {
	cfg     bench.Config
	json    bool
	short   bool
	dir     string          // for the databases of the relays
	profile string          // the folder for profiles; "" turns profiling off
	relay   benchExecutable // an empty path means this binary
}

const benchAbout = `Starts its own relays and measures them. The results depend on the machine,
and on what else is running on it.`

// parseBench reads the flags. For --help it prints them to out and returns
// flag.ErrHelp.
func parseBench(args []string, out io.Writer) (benchSettings, error) {
	var s benchSettings
	var only cli.ListValue
	d := bench.Default()
	f := s.flags(&d, &only)
	if err := cli.ParseFlags(f, args, out, benchAbout); err != nil {
		return s, err
	}
	s.cfg = bench.Default()
	if s.short {
		s.cfg = bench.Short()
	}
	f.Visit(func(fl *flag.Flag) {
		if fl.Name == "measure" {
			s.cfg.Measure = d.Measure
			s.cfg.Warmup = min(s.cfg.Warmup, d.Measure/4)
		}
	})
	s.cfg.Only = only
	s.cfg.OtherBinary = s.relay.path != ""
	s.cfg.MessageBytes = d.MessageBytes
	s.cfg.Burst = d.Burst
	s.cfg.Senders = d.Senders
	s.cfg.Askers = d.Askers
	return s, s.cfg.Check()
}

// Run measures relays that it starts from its own executable, or from another.
func Run(ctx context.Context, e cli.Env, args []string) int {
	s, err := parseBench(args, e.Stdout)
	if err != nil {
		return cli.UsageStatus(e, "bench", err)
	}
	if !s.cfg.OtherBinary {
		s.relay.path, err = os.Executable()
	}
	if err != nil {
		return cli.Fail(e, "bench", fmt.Errorf("failed to find the executable: %w", err))
	}
	if err := measureAndReport(ctx, e, s, s.relay); err != nil {
		if ctx.Err() != nil {
			err = errors.New("interrupted") // the other errors follow from that
		}
		return cli.Fail(e, "bench", err)
	}
	return 0
}

// spareFiles is how many open files a process needs besides its connections.
const spareFiles = 256

func measureAndReport(ctx context.Context, e cli.Env, s benchSettings, exe benchExecutable) error {
	if err := cli.RaiseFileLimit(uint64(s.cfg.Connections() + spareFiles)); err != nil {
		return err
	}
	dir, inMemory, err := benchFolder(s.dir)
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // each relay has removed its own files
	if s.profile != "" {
		if err := os.MkdirAll(s.profile, 0o755); err != nil {
			return fmt.Errorf("failed to create the folder for profiles: %w", err)
		}
	}
	// The load generator must not be the bottleneck, so it may use more memory.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	begin := time.Now()
	s.cfg.Progress = func(what string) {
		fmt.Fprintf(e.Stderr, "%4.0f s  %s\n", time.Since(begin).Seconds(), what)
	}
	l := benchLauncher{exe: exe, dir: dir, profile: s.profile, environ: e.Environ}
	report, errRun := bench.Run(ctx, s.cfg, l.start)
	m := benchMachine{
		Version: cli.BuildInfo().Version, Go: runtime.Version(), OS: runtime.GOOS, Arch: runtime.GOARCH,
		CPUs: runtime.GOMAXPROCS(0), Date: begin.UTC().Format(time.RFC3339), InMemory: inMemory,
	}
	if s.cfg.OtherBinary {
		m.Version = "in " + filepath.Base(exe.path)
	}
	switch {
	case s.json && errRun != nil:
		return errRun // a partial report could be mistaken for a complete one
	case s.json:
		return printBenchJSON(e.Stdout, m, s, report)
	case len(report) == 0:
		return errRun
	}
	// What was measured before a failure is printed: it may have taken minutes.
	return errors.Join(errRun, printBenchTable(e.Stdout, m, s.cfg, report))
}

// benchMachine says what was measured, on what machine and when.
type benchMachine struct {
	Version, Go, OS, Arch string
	CPUs                  int
	Date                  string
	InMemory              bool // the database was not on a disk
}

// printBenchJSON prints one object: the numbers, and what is needed to compare
// them with others.
func printBenchJSON(w io.Writer, m benchMachine, s benchSettings, r bench.Report) error {
	object := map[string]any{
		"version": m.Version, "go": m.Go, "os": m.OS, "arch": m.Arch, "cpus": m.CPUs, "date": m.Date,
		"database_in_memory": m.InMemory, "short": s.short, "measure_s": s.cfg.Measure.Seconds(),
		"message_bytes": s.cfg.MessageBytes, "burst": s.cfg.Burst, "senders": s.cfg.Senders, "askers": s.cfg.Askers,
	}
	for k, v := range r {
		object[string(k)] = v
	}
	if err := escape.PrintJSON(w, object); err != nil {
		return fmt.Errorf("failed to print the result: %w", err)
	}
	return nil
}

// flags defines the flags. Those that change the measurement are stored in d and only, and
// parseBench applies them on top of the default or --short configuration.
func (s *benchSettings) flags(d *bench.Config, only *cli.ListValue) *flag.FlagSet {
	f := cli.NewFlags("bench")
	f.BoolVar(&s.short, "short", false, "take about a minute, with fewer connections and smaller databases")
	f.BoolVar(&s.json, "json", false, "print one JSON object instead of a table")
	f.Var(only, "only", "`parts` to run, separated by commas: "+strings.Join(bench.Parts(), ", ")+"; live, auth, idle and aelos name all parts of a kind")
	f.StringVar(&s.dir, "dir", "", "`folder` for the relay's database, on the disk that you want to measure (default: a temporary folder that is not in memory)")
	f.StringVar(&s.profile, "profile", "", "`folder` for CPU and memory profiles of the relay, one each per measurement")
	f.StringVar(&s.relay.path, "relay", "", "`file` of another blindpost binary to measure; the sweep measurements are skipped")
	f.Func("env", "`NAME=VALUE` to set in the relay's environment only, such as GOMEMLIMIT=64MiB; may be repeated", func(v string) error {
		if !strings.Contains(v, "=") {
			return errors.New("must be NAME=VALUE")
		}
		s.relay.environ = append(s.relay.environ, v)
		return nil
	})
	f.DurationVar(&d.Measure, "measure", d.Measure, "`time` that one measurement takes")
	f.IntVar(&d.MessageBytes, "message-bytes", d.MessageBytes, "`bytes` of ciphertext in a message")
	f.IntVar(&d.Burst, "burst", d.Burst, "`messages` that one pair sends at a time while latency is measured")
	f.IntVar(&d.Senders, "senders", d.Senders, "`agents` that write stored messages, each to one client")
	f.IntVar(&d.Askers, "askers", d.Askers, "Agentknock `clients` that have an exchange open at a time, four with each device")
	return f
}

// Flags are the flags of `blindpost bench`.
func Flags() *flag.FlagSet { return new(benchSettings).flags(new(bench.Default()), new(cli.ListValue)) }
