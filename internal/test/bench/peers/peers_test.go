//go:build unix

package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/bench"
)

func TestMedian(t *testing.T) {
	for want, values := range map[float64][]float64{7: {7}, 2: {9, 1, 2}, 2.5: {3, 100, 1, 2}} {
		before := slices.Clone(values)
		if got := median(values); got != want || !slices.Equal(values, before) {
			t.Errorf("median(%v) = %v and leaves %v, want %v", before, got, values, want)
		}
	}
}

// The servers take turns at going first, and the table shows the median of the ratios within each
// round.
func TestRoundsAlternateAndRatiosArePaired(t *testing.T) {
	var order string
	server := func(name string, figures ...float64) measurement {
		return func(context.Context, workspace) (bench.Report, error) {
			order += name
			return bench.Report{"cpu": figures[strings.Count(order, name)-1]}, nil
		}
	}
	c := comparison{"load", []row{{"cpu", "CPU"}}, server("a", 10, 20, 90), []contender{{"other", server("b", 5, 40, 30)}}, false}
	lines, err := c.run(t.Context(), workspace{}, 3, io.Discard)
	if err != nil || order != "abbaab" {
		t.Fatalf("the order is %q, with the error %v, want abbaab", order, err)
	}
	var out strings.Builder
	if err := printTable(&out, lines); err != nil {
		t.Fatal(err)
	}
	// The ratio of the medians would be 0.67.
	if got, want := strings.Join(strings.Fields(out.String()), " "), "CPU 20.0 other 30.0 2.00 0.50 to 3.00"; !strings.HasSuffix(got, want) {
		t.Errorf("the table is %q, want it to end with %q", got, want)
	}
}

func TestVerdicts(t *testing.T) {
	for want, l := range map[string]line{
		"at most 0.5":         {row{key: startCPU}, "ntfy", []float64{1}, []float64{3}},
		"at most 1.1, missed": {row{key: bench.StoredCPU}, release, []float64{6}, []float64{5}},
		"at least 0.9":        {row{key: bench.StoredRate}, release, []float64{6}, []float64{5}},
		"at least 10, missed": {row{bench.StoredRate, slowDiskRow}, "JetStream", []float64{9}, []float64{1}},
		"":                    {row{key: bench.StoredCPU}, "JetStream", []float64{9}, []float64{1}},
	} {
		if got := l.verdict(); got != want {
			t.Errorf("verdict of %v = %q, want %q", l, got, want)
		}
	}
}

func TestMissingFigureIsAnError(t *testing.T) {
	nothing := func(context.Context, workspace) (bench.Report, error) { return bench.Report{}, nil }
	c := comparison{"load", []row{{"cpu", "CPU"}}, nothing, nil, false}
	if _, err := c.run(t.Context(), workspace{}, 1, io.Discard); err == nil {
		t.Error("a measurement without its figure has passed")
	}
}

func TestChoose(t *testing.T) {
	for only, want := range map[string]string{"live,hook": "hook live-few live-many", "live, hook,": "hook live-few live-many", "stored-slow": "stored-slow"} {
		chosen, err := choose(comparisons("new", "old"), only)
		if got := strings.Join(names(chosen), " "); err != nil || got != want {
			t.Errorf("%q chooses %q, %v; want %q", only, got, err, want)
		}
	}
	if chosen, err := choose(comparisons("new", "old"), ""); err != nil || len(chosen) != len(comparisons("new", "old")) {
		t.Errorf("no prefix chooses %v, %v, want all", names(chosen), err)
	}
	for _, only := range []string{"stroed", "live,stroed"} {
		if _, err := choose(comparisons("new", "old"), only); err == nil || !strings.Contains(err.Error(), `"stroed"`) || !strings.Contains(err.Error(), "stored-fast") {
			t.Errorf("%q gives the error %v, want it to name the typo and the choices", only, err)
		}
	}
}

func TestInterruptedScriptCleansUp(t *testing.T) {
	// As in run. Otherwise the script inherits an ignored SIGINT if the tests are a background job.
	ctx, cancel := signal.NotifyContext(t.Context(), os.Interrupt)
	defer cancel()
	cmd := interruptible(ctx, "sh", "-c", "trap 'echo cleaned; exit' INT; echo ready; while :; do :; done")
	out, err := cmd.StdoutPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	lines.Scan()
	cancel()
	lines.Scan()
	if lines.Text() != "cleaned" {
		t.Error("the script was ended before it could clean up")
	}
	_ = cmd.Wait() // it was interrupted
}

func TestPublish(t *testing.T) {
	for want, b := range map[string]*bench.Broker{
		"PUB to.3 2\r\nhi\r\n":                    nats,
		"PUB box.3 inbox.2 2\r\nhi\r\n":           jetStream,
		"\x0b\x08\x07\x3a\x07\x0a\x013\x12\x02hi": centrifugo,
	} {
		if got := b.Publish(2, 3, []byte("hi")); string(got) != want {
			t.Errorf("Publish = %q, want %q", got, want)
		}
	}
}

func TestSplit(t *testing.T) {
	for _, c := range []struct {
		broker  *bench.Broker
		stream  string
		kind    bench.EventKind
		payload string
	}{
		{nats, "INFO {\"port\":1} \r\n", bench.Ignored, ""},
		{nats, "PING\r\n", bench.Ignored, ""},
		{nats, "PONG\r\n", bench.Answer, ""},
		{nats, "MSG to.1 1 6\r\nPING\r\n\r\n", bench.Delivery, "PING\r\n"},
		{jetStream, "MSG box.1 1 $JS.ACK.boxes.1 2\r\nhi\r\n", bench.Delivery, "hi"},
		{jetStream, "MSG inbox.0 2 9\r\n{\"seq\":1}\r\n", bench.Answer, ""},
		{centrifugo, "\x00", bench.Ignored, ""},
		{centrifugo, "\x04\x08\x07\x42\x00", bench.Answer, ""},
		{centrifugo, "\x0b\x22\x09\x12\x013\x22\x04\x22\x02hi", bench.Delivery, "hi"},
	} {
		e, size, err := c.broker.Split([]byte(c.stream + c.stream))
		if err != nil || size != len(c.stream) || e.Kind != c.kind || string(e.Payload) != c.payload {
			t.Errorf("Split(%q) = %v, %d, %v, want one whole event of kind %v with %q", c.stream, e, size, err, c.kind, c.payload)
		}
		for n := range len(c.stream) {
			if _, size, err := c.broker.Split([]byte(c.stream[:n])); size != 0 || err != nil {
				t.Errorf("the incomplete %q gives %d bytes, %v, want 0 and no error", c.stream[:n], size, err)
			}
		}
	}
}

func TestRefusalsAreErrors(t *testing.T) {
	for stream, b := range map[string]*bench.Broker{
		"-ERR 'Slow Consumer'\r\n":               nats,
		"MSG to.1 1 -1\r\n":                      nats,
		"MSG inbox.0 2 12\r\n{\"error\":{}}\r\n": jetStream,
		"\x06\x08\x07\x12\x02\x08\x67":           centrifugo, // permission denied
		"\x04\x22\x02\x3a\x00":                   centrifugo, // unsubscribed
	} {
		if _, _, err := b.Split([]byte(stream)); err == nil {
			t.Errorf("Split(%q) succeeded, want an error", stream)
		}
	}
}
