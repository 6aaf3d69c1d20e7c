package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log"
	"time"

	"blindpost/shared/client/aelos"
)

// silentAfter is how long a boat may send nothing. Even a quiet boat sends a snapshot in each window.
const silentAfter = 5 * time.Second

// What the viewer knows about the boat.
const (
	unknown = ""
	gone    = "the boat is offline"
	online  = "the boat is online"
	live    = "the boat sends readings"
	quiet   = "the boat is quiet: it has no new readings"
	silent  = "the boat is silent: its link may be down, or a public key may be wrong"
)

// snapshot is what the boat has sampled in one window.
type snapshot struct {
	plaintext []byte
	ts        time.Time
	readings  []aelos.Reading
}

// viewer shows the boat's snapshots, and logs each change of its state.
type viewer struct {
	*aelos.Viewer
	log  *log.Logger
	show func(snapshot)

	state string
	// due is when the boat counts as silent.
	due time.Time
}

// view runs a viewer until ctx ends.
func view(ctx context.Context, r relay, keys aelos.KeyPair, boat aelos.PublicKey, show func(snapshot)) error {
	config := aelos.ViewerConfig{Keys: keys, Boat: boat, Random: rand.Reader}
	return r.stayConnected(ctx, &viewer{Viewer: aelos.NewViewer(config), log: r.log, show: show})
}

func (v *viewer) onEvent(event aelos.Event) error {
	switch e := event.(type) {
	case aelos.BoatIs:
		v.due = time.Now().Add(silentAfter)
		if e.Online {
			v.setState(online)
		} else {
			v.setState(gone)
		}
	case aelos.Received:
		if e.Type == aelos.Snapshot {
			v.onSnapshot(e.Plaintext)
		}
	}
	return nil
}

func (v *viewer) onSnapshot(plaintext []byte) {
	v.due = time.Now().Add(silentAfter)
	ts, readings, err := aelos.DecodeSnapshot(plaintext)
	switch {
	case err != nil:
		v.log.Print(err)
		return
	case v.state == gone: // on API Gateway, the news can overtake the boat's last snapshot
	case len(readings) == 0:
		v.setState(quiet)
	default:
		v.setState(live)
	}
	v.show(snapshot{plaintext: plaintext, ts: ts, readings: readings})
}

func (v *viewer) onTick(now time.Time) ([]aelos.Message, error) {
	if v.state == unknown || v.state == gone || now.Before(v.due) {
		return nil, nil
	}
	v.setState(silent)
	// API Gateway may have dropped the handshake. Repeat it, but rarely, since the relay limits handshakes.
	v.due = now.Add(pingEvery)
	hs1, err := v.Begin()
	return []aelos.Message{hs1}, err
}

func (v *viewer) onDisconnect() { v.state = unknown }

func (v *viewer) setState(state string) {
	if state != v.state {
		v.log.Print(state)
	}
	v.state = state
}

// printReadings prints a line for each reading, with the boat's time.
func printReadings(s snapshot) {
	for _, r := range s.readings {
		line := fmt.Sprintf("%s %q = %s", s.ts.Format(time.TimeOnly), r.Path, oneLine(r.Value))
		if r.Source != "" {
			line += fmt.Sprintf(" from %q", r.Source)
		}
		fmt.Println(line)
	}
}

func printJSON(s snapshot) { fmt.Println(oneLine(s.plaintext)) }

func oneLine(value []byte) string {
	var line bytes.Buffer
	_ = json.Compact(&line, value) // DecodeSnapshot has checked it
	return line.String()
}
