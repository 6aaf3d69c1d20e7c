package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
	"testing"
	"testing/iotest"

	"blindpost/shared/client/aelos"
)

// read returns the readings of an input, one to a line, and what was reported.
func read(t *testing.T, lines ...string) (readings, reports string) {
	t.Helper()
	var got, logged strings.Builder
	var sampler aelos.Sampler
	add := func(r aelos.Reading) error {
		err := sampler.Add(r)
		if err == nil {
			fmt.Fprintf(&got, "%s=%s|%s|%s\n", r.Path, r.Value, r.Source, r.Timestamp)
		}
		return err
	}
	if err := readDeltas(strings.NewReader(strings.Join(lines, "\n")), add, log.New(&logged, "", 0)); err != nil {
		t.Fatal(err)
	}
	return got.String(), logged.String()
}

func TestSources(t *testing.T) {
	for members, want := range map[string]string{
		`"timestamp":null`:                                             "|",
		`"timestamp":"2026-08-12T10:15:00.000Z"`:                       "|2026-08-12T10:15:00.000Z",
		`"$source":"own.id","source":{"label":"can0","src":"3"}`:       "own.id|",
		`"source":{"label":"can0","type":"NMEA2000","src":"3"}`:        "can0.3|",
		`"source":{"label":"can0","src":0}`:                            "can0.0|",
		`"source":{"label":"can0","canName":"c0a1","src":"3"}`:         "can0.c0a1|",
		`"source":{"label":"","type":"NMEA0183","talker":"GP"}`:        "NMEA0183.GP|",
		`"source":{"type":"NMEA0183","src":"7","talker":"GP","pgn":1}`: "NMEA0183.7|",
		`"source":{"label":"derived"}`:                                 "derived|",
		`"source":"can0.3"`:                                            "can0.3|",
		`"$source":"own.id","source":"can0.3"`:                         "own.id|",
		`"source":{"label":"can0","talker":7}`:                         "can0|",
		`"source":null`:                                                "|",
		`"source":{"talker":"GP"}`:                                     "GP|",
	} {
		got, reports := read(t, `{"updates":[{`+members+`,"values":[{"path":"a","value":null}]}]}`)
		if want := "a=null|" + want + "\n"; got != want || reports != "" {
			t.Errorf("an update with %s gives %q and the reports %q, want %q", members, got, reports, want)
		}
	}
}

func TestOnlyOwnDeltasCount(t *testing.T) {
	delta := func(context, path string) string {
		return fmt.Sprintf(`{"context":%q,"updates":[{"values":[{"path":%q,"value":1}]}]}`, context, path)
	}
	got, reports := read(t,
		`{"updates":[{"values":[{"path":"none","value":1}],"meta":[{"path":"meta","value":{}}]},{"meta":[]}]}`,
		delta("vessels.self", "self"),
		delta("atons.urn:a", "a buoy before the hello"),
		delta("vessels.urn:a", "before the hello"),
		delta("vessels.urn:b", "not reported again"),
		`{"version":"2.0.0","roles":["master"]}`,
		`{"version":"2.0.0","self":"vessels.urn:a"}`,
		delta("vessels.urn:a", "a"),
		delta("vessels.urn:b", "another vessel"),
		delta("atons.urn:a", "a buoy"),
		`{"version":"1.0.0","self":"urn:b"}`,
		delta("vessels.urn:a", "no longer"),
		delta("vessels.urn:b", "b"),
	)
	wantReports := fmt.Sprintln("line 4:", errUnknownSelf)
	if want := "none=1||\nself=1||\na=1||\nb=1||\n"; got != want || reports != wantReports {
		t.Errorf("the readings are %q and the reports %q, want %q and %q", got, reports, want, wantReports)
	}
}

func TestBadLinesAreReportedByNumber(t *testing.T) {
	values := func(text string) string { return `{"updates":[{"values":[` + text + `]}]}` }
	got, reports := read(t,
		`$SDDBT,13.8,f,4.2,M,2.3,F`,
		" \r",
		strings.Repeat("x", 2*maxLine+1),
		`{"updates":{}}`,
		`null`,
		values(`{"value":1},{"path":"a","value":1},{"path":"b"}`),
		values(`{"path":"large","value":"`+strings.Repeat("x", 70_000)+`"},{"path":"c","value":1}`),
		values(`{"path":"d","value":1}`)+"\r",
		values(`{"path":"without a newline","value":1}`),
	)
	if want := "a=1||\nc=1||\nd=1||\nwithout a newline=1||\n"; got != want {
		t.Errorf("the readings are %q, want %q", got, want)
	}
	want := []string{
		"line 1: invalid character", "line 3: a line must be shorter", "line 4: json: cannot", "line 5: a delta must have updates",
		"line 6: each of the values must", "line 7: failed to add a reading: the reading must fit",
	}
	lines := strings.Split(strings.TrimSpace(reports), "\n")
	for i, line := range lines {
		if len(lines) != len(want) || !strings.HasPrefix(line, want[i]) {
			t.Fatalf("the reports are %q, want them to begin with %q", lines, want)
		}
	}
}

// Without the hello, all deltas that name the boat would be skipped.
func TestHelloAfterAByteOrderMark(t *testing.T) {
	got, reports := read(t,
		"\ufeff"+`{"version":"2.0.0","self":"vessels.urn:a"}`+"\r",
		`{"context":"vessels.urn:a","updates":[{"values":[{"path":"a","value":1}]}]}`+"\r",
		`{"context":"vessels.urn:b","updates":[{"values":[{"path":"b","value":1}]}]}`+"\r",
	)
	if want := "a=1||\n"; got != want || reports != "" {
		t.Errorf("the readings are %q and the reports %q, want %q and none", got, reports, want)
	}
}

func TestFailedInputIsAnError(t *testing.T) {
	if err := readDeltas(iotest.ErrReader(io.ErrClosedPipe), nil, nil); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("readDeltas = %v, want %v", err, io.ErrClosedPipe)
	}
}
