package harness

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
	"blindpost/shared/push/webpush"
	"blindpost/shared/standalone"
)

// This file implements the script commands "relay" and "push", whose arguments doc.go lists.

// scriptRelay keeps its address, its folder and its flags over all its starts.
type scriptRelay struct {
	address, dir string
	flags        []string
	log          *os.File
	end          func(os.Signal) // nil while it is down

	// A relay with a clock runs in this process.
	node        *standalone.Node
	clockOffset atomic.Int64 // from the real time, in nanoseconds

	// With Versions.Lambda, every relay is a local stack.
	lambda    *Lambda
	lambdaEnv []string
}

func (w *world) relay(args []string) {
	name := "relay"
	if len(args) > 0 && strings.HasPrefix(args[0], "@") {
		name = args[0][1:]
		args = args[1:]
	}
	r := w.relays[name]
	switch {
	case r == nil:
		w.startRelay(w.newRelay(name, args))
	case slices.Equal(args, []string{"stop"}):
		r.stop(os.Interrupt)
	case slices.Equal(args, []string{"kill"}) && r.node == nil:
		r.stop(os.Kill)
	case len(args) > 0 && args[0] == "start":
		r.stop(os.Interrupt)
		if len(args) > 1 {
			r.flags = args[1:]
		}
		w.startRelay(r)
	case len(args) == 2 && args[0] == "pass" && r.node != nil:
		w.advanceClock(r, args[1])
	case len(args) == 2 && args[0] == "pass" && r.lambda != nil:
		r.lambda.control("pass " + args[1])
	default:
		w.Fatalf("this relay cannot do that: see the documentation of package harness")
	}
}

func (w *world) newRelay(name string, flags []string) *scriptRelay {
	log, err := os.Create(filepath.Join(w.env.WorkDir, "."+name+".log"))
	check(w, err)
	r := &scriptRelay{address: port.Reserve(w), dir: rig.DataDir(w), flags: flags, log: log}
	w.relays[name] = r
	w.Cleanup(func() {
		r.stop(os.Kill)
		_ = log.Close()
	})
	variable := strings.ToUpper(name)
	path := "/v1/ws"
	if w.versions.Lambda != "" {
		path = "/prod"
	}
	w.ts.Setenv(variable, "wss://"+r.address+path)
	w.ts.Setenv(variable+"_APP", "https://"+r.address+"/app/")
	w.ts.Setenv(variable+"_DATA", r.dir)
	w.ts.Setenv(variable+"_LOG", log.Name())
	return r
}

func (r *scriptRelay) stop(signal os.Signal) {
	if r.end != nil {
		r.end(signal)
	}
	r.end = nil
}

func (w *world) startRelay(r *scriptRelay) {
	if w.versions.Lambda != "" {
		w.startOnLambda(r)
		return
	}
	if slices.Contains(r.flags, "-clock") {
		w.startInProcess(r)
		return
	}
	flags := append([]string{"--log-format", "json", "--connections-per-ip", "0", "--web-push-hosts", w.pushes.Host}, r.flags...)
	serve := rig.Serve
	if i := slices.Index(flags, "-private"); i >= 0 {
		serve = rig.ServePrivate
		flags = slices.Delete(flags, i, i+1)
	}
	cmd := exec.Command(w.versions.Relay, serve(r.address, r.dir, w.cert, flags...)...) //nolint:gosec // the binary under test
	cmd.Env = append(slices.Clone(w.env.Vars), "SSL_CERT_FILE="+w.cert.Cert)
	p := newProcess(w, "the relay")
	cmd.Stdout = io.MultiWriter(&p.Output, r.log)
	cmd.Stderr = cmd.Stdout
	p.start(cmd, func() {})
	r.end = func(signal os.Signal) {
		_ = cmd.Process.Signal(signal) // it may have ended
		<-p.Done()
	}
	p.Line(`"msg":"serving"`)
}

func (w *world) startInProcess(r *scriptRelay) {
	config := standalone.Config{
		DataDir: r.dir,
		Limits:  rig.OpenLimits(),
		Log:     slog.New(slog.NewJSONHandler(r.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Now:     func() time.Time { return time.Now().Add(time.Duration(r.clockOffset.Load())) },
		WebPush: &webpush.Options{Subject: "mailto:operator@example.org", Hosts: []string{w.pushes.Host}, RootCAs: w.cert.Roots},
	}
	config.Transport.TLS = &tls.Config{Certificates: []tls.Certificate{w.cert.Pair}, NextProtos: []string{"http/1.1"}}
	config.Limits.Relay.ConnectionsPerIP = 0
	if slices.Contains(r.flags, "-unlimited") {
		config.Limits.Relay.MessagesPerMinute = 0
		config.Limits.Relay.ControlPerMinute = 0
	}
	if slices.Contains(r.flags, "-strict") {
		config.Limits.Relay.ControlPerMinute = 10
	}
	node, err := standalone.Open(config)
	check(w, err)
	node.StopSweep() // only the script sweeps, so that no alarm depends on how long the script takes
	listener, err := net.Listen("tcp", r.address)
	check(w, err)
	served := make(chan error, 1)
	go func() { served <- node.Serve(context.Background(), listener) }()
	r.node = node
	r.end = func(os.Signal) {
		ctx, cancel := context.WithTimeout(context.Background(), Patience)
		defer cancel()
		if err := errors.Join(node.Shutdown(ctx, 0), <-served); err != nil {
			w.Errorf("failed to stop the relay: %v", err)
		}
	}
}

// advanceClock advances the relay's clock, and runs its periodic sweep, which fires alarms, for each minute.
func (w *world) advanceClock(r *scriptRelay, duration string) {
	left, err := time.ParseDuration(duration)
	check(w, err)
	for ; left > 0; left -= time.Minute {
		r.clockOffset.Add(int64(min(left, time.Minute)))
		check(w, r.node.Sweep(w.Context()))
	}
}

func (w *world) push(args []string) { w.pushes.Answer(w.number(args[0])) }
