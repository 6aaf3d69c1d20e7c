// Command local-lambda serves the local stack on loopback, for `make run-lambda`, `make demo-lambda` and the tests that
// need it as a process. It prints a row for each invocation, and writes the functions' log to standard error.
// functions/running-locally.md describes its variables.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"blindpost/internal/aws/functions"
	"blindpost/internal/util/shellquote"
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/settings"
)

// options are the flags and the surroundings of the command.
type options struct {
	demo, edge, ordered, control, noSchedule bool
	refuse                                   float64
	blindpost                                string

	environ        []string
	stdin          io.Reader
	stdout, stderr io.Writer
}

func main() {
	o := options{environ: os.Environ(), stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr}
	flag.BoolVar(&o.demo, "demo", false, "play a computer and a phone with the default settings, then exit")
	flag.StringVar(&o.blindpost, "blindpost", "blindpost", "the `program` in the printed commands")
	flag.BoolVar(&o.edge, "edge", false, "add CloudFront: the paths of all protocols, and Agentknock's HTTP endpoints")
	flag.BoolVar(&o.ordered, "ordered", false, "neither reorder nor refuse frames")
	flag.Float64Var(&o.refuse, "refuse", 0, "the `share` of frames that API Gateway refuses")
	flag.BoolVar(&o.control, "control", false, "read commands from standard input until it ends: stop, start, pushes, or pass DURATION")
	flag.BoolVar(&o.noSchedule, "no-schedule", false, "sweep only for the line pass")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := errors.New("it takes no arguments; give settings as variables")
	if flag.NArg() == 0 {
		err = run(ctx, o)
	}
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "local-lambda:", err)
		os.Exit(1)
	}
}

const emulated = `The Lambda handlers are the real ones. API Gateway, Lambda, SQS, SNS and the
schedule are emulated. %s
`

const banner = `SNS reaches no phone, but Web Push is really sent.

Relay:  %[1]s
Binary: %[6]s
App:    %[2]s

"Relay" is API Gateway, as in the default stack: frames are base64 text.
"Binary" is the real binary front, which needs the setting binary-front on AWS.
Use it for clients that follow the specifications of Skald, Agentknock or Aelos,
and for pipes. Peers on the two addresses reach each other.

Live frames are limited to %[7]d KiB. To change that, or to serve Aelos, set:

  BLINDPOST_MAX_LIVE_FRAME=512KiB     API Gateway still carries only %[8]d KiB
  BLINDPOST_AELOS_SECRET_FILE=FILE    with a secret of at least %[9]d bytes

To use this computer's browser as the phone, run these in another terminal:

  %[3]s pair --state %[4]s --relay %[1]s --app-url %[2]s%[5]s
  %[3]s ask --state %[4]s 'Deploy?'

Ctrl-C stops the relay and deletes that state.

` + legend + "\n"

func run(ctx context.Context, o options) error {
	if o.demo {
		own, _ := splitEnviron(o.environ)
		o.environ = []string{"BLINDPOST_TRY_LISTEN=" + anyPort, dynamoVariable + "=" + own["DYNAMO_ENDPOINT"]}
	}
	s, err := newServer(ctx, o)
	if err != nil {
		return err
	}
	defer s.close()
	s.trace.printf(emulated, s.storage.description)
	if o.demo {
		return demo(ctx, s)
	}
	// A pairing is worthless once the table is gone, so each run has a state of its own.
	dir, err := os.MkdirTemp("", "blindpost-lambda-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	state := filepath.Join(dir, "ask.json")
	defer stopBackgroundProcess(o.blindpost, state)
	trust := ""
	if s.endpoint.certFile != "" {
		trust = " --ca " + shellquote.Word(s.endpoint.certFile)
	}
	s.trace.printf(banner, s.relayURL(), s.appURL(), shellquote.Word(o.blindpost), shellquote.Word(state), trust,
		s.front.url(), settings.MaxLiveFrame.Of(s.stack.Settings)>>10, functions.MaxFrame>>10, aelos.MinSecret)
	if o.control {
		return s.obey(ctx, o.stdin)
	}
	<-ctx.Done()
	return nil
}

// stopBackgroundProcess stops the process that the printed commands have started. If it outlived its state, it would
// create the folder again to save its outbox.
func stopBackgroundProcess(blindpost, state string) {
	if _, err := os.Stat(state); err != nil {
		return
	}
	stop := exec.Command(blindpost, "daemon", "stop", "--state", state) //nolint:gosec // the user has named the program
	// After a failure, the process still ends when it notices that its socket is gone.
	_ = stop.Run()
}
