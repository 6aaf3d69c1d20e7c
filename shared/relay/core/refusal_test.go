package core

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestRefusalsAreLoggedOnceAMinute(t *testing.T) {
	var log bytes.Buffer
	now := noon
	observer := bare(&Env{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: func() time.Time { return now }}, Limits{}).Observer
	for _, x := range []struct {
		minutes time.Duration
		logged  bool
	}{{0, true}, {0, false}, {1, true}, {-1, true}} { // the last is a clock that was set back
		log.Reset()
		now = noon.Add(x.minutes * time.Minute)
		observer.Refused("d", "rate_limited")
		observer.Authenticated("d", "r", "rate_limited")
		same(t, "a connection", strings.Contains(log.String(), "connection to d"), x.logged)
		same(t, "an authentication", strings.Contains(log.String(), "authentication as r"), x.logged)
	}
}

func TestBodyOfARefusal(t *testing.T) {
	same(t, "for good", string(Refuse(404, "c", "m", 0).Body), `{"error":"c","message":"m"}`)
	same(t, "for now", string(Refuse(429, "c", "m", time.Second).Body), `{"error":"c","message":"m","retry_after_ms":1000,"retryable":true}`)
}
