//go:build others && linux

package deploytest

import (
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

// brokenRoute checks that `aws verify` detects a broken route from $default to SQS, names the cause, and advises
// frame-function, which sends frames through a Lambda function instead. We have no recording of such a failure on AWS,
// so it tries each plausible one. With "silently" the client gets no error frame. The scenario undelivered covers one
// more, "dropped".
func brokenRoute(t *testing.T, e *emulator) {
	const stack = "Route"
	run := newComputer(t, e).aws(stack)
	e.inject(t, stack, "route", "denied")
	unlogged := run(1, "deploy", "--verify-timeout", "1s").Shows("blindpost aws deploy --set access-log=true")
	wantFrameFunctionLast(t, unlogged)
	run(1, "deploy", "--verify-timeout", "1s", "--set", "access-log=true").Shows("may not send to its target")

	const (
		first = "FAILED authentication"
		large = "FAILED large frame"
	)
	for _, way := range []struct{ fault, check, cause string }{
		{"denied silently", first, "may not send to its target"},
		{"role", first, "cannot use the role"},
		{"role silently", first, "cannot use the role"},
		{"template", first, "does not accept the frame"},
		{"malformed", first, "does not accept the frame"},
		{"malformed silently", first, "does not accept the frame"},
		{"large", large, "does not accept the frame"},
		{"large silently", large, "does not accept the frame"},
		// In these ways the template changes the frame, and SQS takes it.
		{"cut", large, "route $default"},
		{"emptied", first, "route $default"},
		{"quoted", first, "route $default"},
		{"literal", first, "body of a record is not base64"},
	} {
		t.Log(way.fault)
		e.inject(t, stack, "route", way.fault)
		verify := run(1, "verify", "--verify-timeout", "1s")
		verify.Shows(way.check, way.cause)
		verify.Lacks("CONNECTION_API")
		wantFrameFunctionLast(t, verify)
	}
	run(0, "deploy", "--set", "frame-function=true").Shows("large frame", allIsWell)
}

func wantFrameFunctionLast(t *testing.T, p *harness.Process) {
	t.Helper()
	if !strings.HasSuffix(strings.TrimSpace(p.Output.String()), "--set frame-function=true") {
		t.Errorf("%q does not end by naming frame-function", p.Cmd.Args)
	}
}
