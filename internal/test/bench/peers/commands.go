//go:build unix

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"blindpost/internal/bench"
	"blindpost/shared/base/backoff"
)

// These keys name the benchmark results for the commands and the web app.
const (
	startCPU      bench.Key = "start_cpu_ms"
	hookCPU       bench.Key = "hook_cpu_ms"
	relayWakeUps  bench.Key = "relay_wake_ups_per_min"
	daemonWakeUps bench.Key = "daemon_wake_ups_per_min"
	askToPush     bench.Key = "ask_to_push_ms"
	appStart      bench.Key = "app_start_ms"
	asksTime      bench.Key = "asks_s"
	asksMemory    bench.Key = "asks_daemon_mb"
)

// toolEvent is what Claude Code gives the hook after each tool call.
const toolEvent = `{"hook_event_name":"PostToolUse","session_id":"1","cwd":"/","tool_name":"Bash","tool_input":{"command":"ls"},"tool_response":{"stdout":"a"}}`

// userComparisons are the rows about the commands and the app.
func userComparisons(binary, released string) []comparison {
	return []comparison{
		{name: "start", rows: []row{{startCPU, "start of a command, CPU ms"}}, ours: commandCPU(startCPU, "", binary, "version"), peers: []contender{
			{"ntfy", offline(commandCPU(startCPU, "", "ntfy", "--help"))}, {release, commandCPU(startCPU, "", released, "version")},
		}},
		{
			name: "hook", rows: []row{{hookCPU, "hook event that needs no phone, CPU ms"}},
			ours:  commandCPU(hookCPU, toolEvent, binary, "hook", "--agent", "claude"),
			peers: []contender{{"version", commandCPU(hookCPU, "", binary, "version")}},
		},
		{
			name: "wake-ups", idle: true, ours: wakeUps(binary), peers: []contender{{"ntfy", offline(ntfyWakeUps)}, {release, wakeUps(released)}},
			rows: []row{{daemonWakeUps, "idle background process, wake-ups/min"}, {relayWakeUps, "idle relay, wake-ups/min"}},
		},
		{
			name: "push", rows: []row{{askToPush, "ask to push, 20 requests of 3 kB open, ms"}},
			ours: timeToPush(binary, 20), peers: []contender{{"none open", timeToPush(binary, 0)}},
		},
		{
			name: "app", rows: []row{{appStart, "app start to a card, 199 unread, ms"}},
			ours: offline(timeToCard(binary, 199)), peers: []contender{{"none unread", offline(timeToCard(binary, 0))}},
		},
		{
			name: "asks", rows: []row{{asksTime, "200 asks to 10 phones, s"}, {asksMemory, "200 asks to 10 phones, peak MB"}},
			ours: manyAsks(binary, 200, 10), peers: []contender{{release, manyAsks(released, 200, 10)}},
		},
	}
}

// offline refuses to run m unless only loopback is up, because its program dials a public host by default.
func offline(m measurement) measurement {
	return func(ctx context.Context, p workspace) (bench.Report, error) {
		all, err := net.Interfaces()
		if err != nil || slices.ContainsFunc(all, func(i net.Interface) bool { return i.Flags&(net.FlagUp|net.FlagLoopback) == net.FlagUp }) {
			return nil, errors.Join(errors.New("this runs only where there is nothing but loopback, as in `make bench-peers`"), err)
		}
		return m(ctx, p)
	}
}

// inHome returns a command that knows no settings but those in home.
func inHome(ctx context.Context, home string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir = home
	cmd.Env = []string{"HOME=" + home}
	return cmd
}

// commandCPU measures the median CPU time of 41 runs of a command. It fails if the command leaves a
// file in its home folder, which would suggest that it started a background process.
func commandCPU(key bench.Key, input string, args ...string) measurement {
	return func(ctx context.Context, p workspace) (bench.Report, error) {
		home, err := os.MkdirTemp(p.dir, "home-")
		if err != nil {
			return nil, err
		}
		times := make([]float64, 41)
		for i := range times {
			cmd := inHome(ctx, home, args...)
			cmd.Stdin = strings.NewReader(input)
			if said, err := cmd.CombinedOutput(); err != nil {
				return nil, fmt.Errorf("%w: %.2000s", err, said)
			}
			times[i] = milliseconds(cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime())
		}
		return bench.Report{key: median(times)}, os.Remove(home)
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// countWakeUps returns the voluntary context switches per minute of two processes, given by their ids.
// It subtracts a first reading from one taken two minutes later.
func countWakeUps(ctx context.Context, relay, client int) (bench.Report, error) {
	r := bench.Report{}
	for _, step := range []struct {
		wait time.Duration
		sign float64
	}{{30 * time.Second, -1}, {2 * time.Minute, 1}} { // two minutes include one of Go's periodic garbage collections
		if err := backoff.Sleep(ctx, step.wait); err != nil {
			return nil, err
		}
		for key, pid := range map[bench.Key]int{relayWakeUps: relay, daemonWakeUps: client} {
			threads, err := procfs.AllThreads(pid)
			if err != nil {
				return nil, err
			}
			for _, thread := range threads {
				status, err := thread.NewStatus()
				if err != nil {
					return nil, err
				}
				r[key] += step.sign * float64(status.VoluntaryCtxtSwitches) / 2
			}
		}
	}
	return r, nil
}

func wakeUps(binary string) measurement {
	return atComputer(binary, 1, func(ctx context.Context, c *computer) (bench.Report, error) {
		c.phones[0].Sleep()
		pid, err := c.daemon(ctx)
		if err != nil {
			return nil, err
		}
		return countWakeUps(ctx, c.relay.cmd.Process.Pid, pid)
	})
}

func ntfyWakeUps(ctx context.Context, p workspace) (bench.Report, error) {
	s, err := p.start(ctx, func(_ workspace, port string) ([]string, error) {
		return []string{"ntfy", "serve", "--listen-http", "127.0.0.1:" + port, "--log-level", "warn"}, nil
	}, true)
	if err != nil {
		return nil, err
	}
	client := inHome(ctx, p.dir, "ntfy", "subscribe", "http://"+s.target.Addr+"/idle")
	if err := client.Start(); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	r, err := countWakeUps(ctx, s.cmd.Process.Pid, client.Process.Pid)
	err = errors.Join(err, client.Process.Kill(), s.Stop())
	_ = client.Wait() // it was killed
	return r, err
}

// interruptible returns a command that gets a Ctrl-C when ctx ends, with its children. Chromium has a process
// group of its own, so it would outlive a script that is killed before it can close the browser.
func interruptible(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// timeToCard runs the app in Chromium. It needs the repository as its working directory.
func timeToCard(binary string, unread int) measurement {
	return func(ctx context.Context, _ workspace) (bench.Report, error) {
		temp, err := os.MkdirTemp("", "peers-") // for the profile, which an interrupted browser leaves
		if err != nil {
			return nil, err
		}
		defer os.RemoveAll(temp)
		cmd := interruptible(ctx, "node", "internal/app/webapp/test/start-time.mjs", fmt.Sprint(unread))
		cmd.Env = append(os.Environ(), "APP_TEST_BINARY="+binary, "TMPDIR="+temp)
		said, err := cmd.CombinedOutput()
		var ms float64
		if _, figure, _ := strings.Cut(string(said), "milliseconds to the card:"); err == nil {
			_, err = fmt.Sscan(figure, &ms)
		}
		if err != nil {
			return nil, fmt.Errorf("%w: %.2000s", err, said)
		}
		return bench.Report{appStart: ms}, nil
	}
}
