// Package bubble runs a whole relay in a synctest bubble. Its peers dial it over pipes; time passes
// only when all goroutines are blocked, and what is due at a moment has happened when Settle
// returns.
package bubble

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/push"
	"blindpost/shared/standalone"
)

// Day is 24 hours.
const Day = 24 * time.Hour

// World is a relay with its listener, peers, push provider and log.
type World struct {
	T    *testing.T
	Cfg  standalone.Config
	Node *standalone.Node

	Pipes      *Pipes
	served     chan error
	Pushes     *Provider
	Log        *transcript.Log
	Peers      []Peer
	nextIP     int
	monitoring monitoring

	Secrets *suite.Secrets // what must not be in the log
	Loud    bool           // the scenario expects warnings in the log
	Failing bool           // the scenario expects errors in the log
	crashed bool           // after a crash handlers find the database closed

	// listening holds Pipes for goroutines other than the scenario's.
	listening atomic.Pointer[Pipes]
}

// Peer is the client end of a connection, which the world must be able to clean up.
type Peer interface {
	Drop()                 // closes the connection without a close frame
	Done() <-chan struct{} // closed when the peer has stopped reading
}

// In runs a scenario against a new relay with the limits of the specification. The test is
// parallel, because most of its real time is spent waiting for the disk.
func In(t *testing.T, scenario func(t *testing.T, w *World), change ...func(*standalone.Config)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &World{T: t, Pushes: &Provider{}, Log: &transcript.Log{}, Secrets: suite.NewSecrets()}
		w.Cfg = standalone.Config{
			DataDir:        rig.DataDir(t),
			Limits:         rig.OpenLimits(),
			Trail:          1000,
			Pusher:         w.Pushes,
			PushText:       push.Text{Title: "Skald", Body: "Action required"},
			TrustedProxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
			Log:            slog.New(slog.NewJSONHandler(w.Log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		}
		for _, f := range change {
			f(&w.Cfg)
		}
		w.Open()
		t.Cleanup(w.end)
		scenario(t, w)
	})
}

// Open starts the relay on the existing data directory.
func (w *World) Open() {
	w.T.Helper()
	node, err := standalone.Open(w.monitoredConfig())
	if err != nil {
		w.T.Fatalf("failed to open: %v", err)
	}
	w.Node = node
	w.Pipes = newPipes()
	w.served = make(chan error, 1)
	w.listening.Store(w.Pipes)
	go func(l net.Listener, served chan<- error) { served <- node.Serve(context.Background(), l) }(w.Pipes, w.served)
	w.Settle()
}

// Listening returns Pipes to a peer that dials by itself, and may do so while the scenario restarts
// the relay.
func (w *World) Listening() *Pipes { return w.listening.Load() }

// Shutdown stops the relay gracefully.
func (w *World) Shutdown(spread time.Duration) {
	w.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), spread+time.Minute)
	defer cancel()
	if err := w.Node.Shutdown(ctx, spread); err != nil {
		w.T.Errorf("failed to shut down: %v", err)
	}
	w.Gone()
}

// Crash ends the relay as kill -9 does: what is committed is in the file, and
// nothing comes after it. The rest of the process is cleared away afterwards.
func (w *World) Crash() {
	w.T.Helper()
	w.Loud = true
	w.crashed = true
	if err := w.Node.Database().Close(context.Background()); err != nil {
		w.T.Fatalf("failed to close the database: %v", err)
	}
	for _, p := range w.Peers {
		p.Drop()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_ = w.Node.Shutdown(ctx, 0)
	w.Gone()
}

// Gone waits until the relay has stopped serving.
func (w *World) Gone() {
	w.T.Helper()
	if err := <-w.served; err != nil {
		w.T.Errorf("failed to serve: %v", err)
	}
	w.Node = nil
}

// Restart shuts the relay down gracefully and starts it again.
func (w *World) Restart() {
	w.T.Helper()
	w.Shutdown(0)
	w.Open()
}

// end cleans up, and checks the relay's output for secrets and unexpected warnings.
func (w *World) end() {
	if w.Node != nil && !w.Failing {
		w.Settle()
		w.wantSameFromScan()
	}
	for _, p := range w.Peers {
		p.Drop()
		<-p.Done()
	}
	if w.Node != nil {
		w.Settle()
		w.wantCleanMonitoring()
		w.wantNoSecretsInAdmin()
		w.Shutdown(0)
	}
	log := w.Log.Bytes()
	w.Secrets.WantSilentLog(w.T, log)
	for line := range strings.Lines(string(log)) {
		if w.crashed && strings.Contains(line, "table is closed") {
			continue // expected during the cleanup after a crash
		}
		if (!w.Failing && strings.Contains(line, `"level":"ERROR"`)) || (!w.Loud && strings.Contains(line, `"level":"WARN"`)) {
			w.T.Errorf("unexpected log record: %s", line)
		}
	}
}

// NewIP returns an unused client address.
func (w *World) NewIP() string {
	w.nextIP++
	return fmt.Sprintf("198.18.%d.%d", w.nextIP/256, w.nextIP%256)
}

// Settle waits until all goroutines are blocked, without advancing the time.
func (w *World) Settle() { synctest.Wait() }

// Sleep lets time pass, then settles.
func (w *World) Sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Stored lists the storage keys of the database file of a relay that is shut down: all that takes
// space, expired or not, except the relay's own heartbeat.
func (w *World) Stored() []string {
	w.T.Helper()
	db, err := bbolt.Open(filepath.Join(w.Cfg.DataDir, "blindpost.db"), 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		w.T.Fatalf("failed to open the file: %v", err)
	}
	defer db.Close()
	var keys []string
	err = db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("items")).ForEach(func(k, _ []byte) error {
			if key := strings.ReplaceAll(string(k), "\x00", " "); key != "heartbeat h" {
				keys = append(keys, key)
			}
			return nil
		})
	})
	if err != nil {
		w.T.Fatalf("failed to read the file: %v", err)
	}
	return keys
}
