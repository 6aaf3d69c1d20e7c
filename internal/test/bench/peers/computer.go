//go:build unix

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/harness"

	"github.com/prometheus/procfs"
	"golang.org/x/sync/errgroup"

	"blindpost/internal/bench"
	"blindpost/shared/base/backoff"
)

// measurementTimeout ends a measurement that hangs.
const measurementTimeout = 10 * time.Minute

// computer has the commands of one binary, a relay of the same binary, and paired phones.
type computer struct {
	binary, home string
	relay        *server
	pushes       *pushService
	phones       []*harness.Phone
}

// atComputer measures something at a new computer whose phones are connected.
func atComputer(binary string, phones int, measure func(context.Context, *computer) (bench.Report, error)) measurement {
	return func(ctx context.Context, p workspace) (report bench.Report, err error) {
		ctx, cancel := context.WithTimeout(ctx, measurementTimeout)
		defer cancel()
		c := &computer{binary: binary}
		if c.home, err = os.MkdirTemp("", "peers-"); err != nil { // a socket needs a short path
			return nil, err
		}
		defer os.RemoveAll(c.home)
		if c.pushes, err = p.newPushService(); err != nil {
			return nil, err
		}
		defer c.pushes.Close()
		if c.relay, err = p.start(ctx, c.pushes.receives(relay(binary)), false); err != nil {
			return nil, err
		}
		defer func() {
			err = errors.Join(err, c.command(context.WithoutCancel(ctx), "daemon", "stop").Run(), c.relay.Stop())
		}()
		failure := harness.Try(ctx, func(t testing.TB) {
			for range phones {
				c.pair(t)
			}
			report, err = measure(ctx, c)
		})
		return report, errors.Join(failure, err)
	}
}

func (c *computer) pair(t testing.TB) {
	name := fmt.Sprint("phone", len(c.phones))
	pair := c.command(t.Context(), "pair", "--relay", "wss://"+c.relay.target.Addr+"/v1/ws", "--insecure", "--yes", "--name", name)
	p := harness.NewPhone(t, harness.PhoneOptions{TLS: c.relay.target.TLS, Subscription: harness.Subscription(t, c.pushes.URL+"/push/"+name)})
	pairing := harness.Start(t, pair)
	p.Scan(pairing)
	pairing.Ends(0)
	p.Wake()
	harness.Eventually(t, "the first list", func() bool { return len(p.Messages()) > 0 })
	c.phones = append(c.phones, p)
}

func (c *computer) command(ctx context.Context, args ...string) *exec.Cmd {
	return inHome(ctx, c.home, append([]string{c.binary}, args...)...)
}

// daemon returns the process id of the background process.
func (c *computer) daemon(ctx context.Context) (int, error) {
	said, err := c.command(ctx, "daemon", "status").Output()
	if err != nil {
		return 0, fmt.Errorf("no background process runs: %w", err)
	}
	return strconv.Atoi(string(regexp.MustCompile(`\d+`).Find(said)))
}

// timeToPush measures the median time from starting `ask` to the push service's request, while other requests are open.
func timeToPush(binary string, open int) measurement {
	return atComputer(binary, 1, func(ctx context.Context, c *computer) (bench.Report, error) {
		c.phones[0].Sleep()
		var times []float64
		for i := range open + 15 {
			ask := c.command(ctx, "ask", "--detail", strings.Repeat("a changed line\n", 200), fmt.Sprintf("Edit file %d?", i))
			began := time.Now()
			if err := ask.Start(); err != nil {
				return nil, err
			}
			end := sync.OnceFunc(func() {
				_ = ask.Process.Signal(os.Interrupt)
				_ = ask.Wait() // it was interrupted
			})
			defer end()
			select {
			case at := <-c.pushes.arrivals:
				if i >= open {
					times = append(times, milliseconds(at.Sub(began)))
					end()
				}
			case <-ctx.Done():
				return nil, fmt.Errorf("no push came for request %d: %w", i, ctx.Err())
			}
			if err := backoff.Sleep(ctx, 50*time.Millisecond); err != nil || len(c.pushes.arrivals) > 0 {
				return nil, errors.Join(errors.New("a push came that no request has caused"), err)
			}
		}
		return bench.Report{askToPush: median(times)}, nil
	})
}

// manyAsks starts all asks at once. When all are open, one phone approves them. The time is that until
// the last has ended, and the memory is the peak of the background process.
func manyAsks(binary string, asks, phones int) measurement {
	return atComputer(binary, phones, func(ctx context.Context, c *computer) (bench.Report, error) {
		began := time.Now()
		g, asking := errgroup.WithContext(ctx)
		for i := range asks {
			g.Go(func() error {
				if said, err := c.command(asking, "ask", fmt.Sprintf("Deploy %d?", i)).CombinedOutput(); err != nil {
					return fmt.Errorf("ask %d: %w: %s", i, err, said)
				}
				return nil
			})
		}
		var user errgroup.Group
		user.Go(func() error {
			for said := []byte{}; !bytes.Contains(said, fmt.Appendf(nil, " %d open calls", asks)); {
				if err := backoff.Sleep(asking, 250*time.Millisecond); err != nil {
					return err
				}
				said, _ = c.command(asking, "daemon", "status").Output() // the next try may succeed
			}
			c.phones[0].ApproveAll()
			return nil
		})
		errAsks := g.Wait()
		took := time.Since(began)
		pid, err := c.daemon(ctx)
		if err := errors.Join(errAsks, user.Wait(), err); err != nil {
			return nil, err
		}
		process, err := procfs.NewProc(pid)
		if err != nil {
			return nil, err
		}
		status, err := process.NewStatus()
		return bench.Report{asksTime: took.Seconds(), asksMemory: float64(status.VmHWM) / 1e6}, err
	})
}
