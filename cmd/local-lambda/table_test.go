package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
	"blindpost/shared/table/mem"
)

func TestLoopbackHost(t *testing.T) {
	for endpoint, want := range map[string]string{
		"http://127.0.0.1:4566":         "127.0.0.1:4566",
		"http://localhost:8000/":        "localhost:8000",
		"https://[::1]":                 "[::1]",
		"http://ann:secret@127.0.0.1:1": "127.0.0.1:1",
		"http://127.0.0.1@example.org":  "",
		"http://localhost.example.org":  "",
		"http://192.0.2.1:8000":         "",
		"ftp://127.0.0.1":               "",
		"localhost:8000":                "",
		"127.0.0.1:8000":                "",
	} {
		if got, err := loopbackHost(endpoint); got != want || (err == nil) != (want != "") {
			t.Errorf("loopbackHost(%q) = %q, %v, want %q", endpoint, got, err, want)
		}
	}
}

func TestUnusableEndpointLeavesTheTableInMemory(t *testing.T) {
	serve := func(handler http.HandlerFunc) string {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		return server.URL
	}
	// This host is not on loopback, but would lead to our own server if it were dialled.
	var reached atomic.Bool
	elsewhere := strings.Replace(serve(func(http.ResponseWriter, *http.Request) { reached.Store(true) }), "127.0.0.1", "0.0.0.0", 1)
	redirect := serve(http.RedirectHandler(elsewhere, http.StatusTemporaryRedirect).ServeHTTP)

	for name, c := range map[string]struct{ endpoint, want string }{
		"another host":   {elsewhere, "must be a URL on loopback"},
		"a redirect":     {redirect, "no DynamoDB emulator answers"},
		"no server":      {"http://" + port.Reserve(t), "no DynamoDB emulator answers"},
		"another server": {serve(http.NotFound), "no DynamoDB emulator answers"},
		"empty answers":  {serve(func(http.ResponseWriter, *http.Request) {}), "does not list tables"},
	} {
		var stderr transcript.Log
		environ := []string{"BLINDPOST_TRY_LISTEN=" + anyPort, dynamoVariable + "=" + c.endpoint}
		s, err := newServer(t.Context(), options{environ: environ, stdout: io.Discard, stderr: &stderr})
		if err != nil {
			t.Fatalf("%s: newServer() = %v, want nil", name, err)
		}
		s.close()
		_, inMemory := s.stack.Table.(*mem.Table)
		if warning := stderr.String(); !inMemory || !strings.Contains(warning, "using a table in memory") || !strings.Contains(warning, c.want) {
			t.Errorf("%s: the table is a %T after the warning %q, want one in memory and %q", name, s.stack.Table, warning, c.want)
		}
	}
	if reached.Load() {
		t.Error("a request has gone to a host that is not on loopback")
	}
}

func TestTableThatCannotBeSetUpIsDeleted(t *testing.T) {
	var deleted atomic.Bool
	emulator := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), "."); operation {
		case "UpdateTimeToLive":
			w.WriteHeader(http.StatusBadRequest)
		case "DeleteTable":
			deleted.Store(true)
		}
		_, _ = io.WriteString(w, `{"TableNames":[],"Table":{"TableStatus":"ACTIVE"}}`)
	}))
	t.Cleanup(emulator.Close)

	_, err := openEmulatedStorage(t.Context(), emulator.URL, time.Now, io.Discard)
	if err == nil || !deleted.Load() {
		t.Errorf("openEmulatedStorage() = %v, and the table was deleted: %t, want an error and true", err, deleted.Load())
	}
}

func TestEmulatorThatEndsWithCtrlCCausesNoWarning(t *testing.T) {
	for _, interrupted := range []bool{true, false} {
		emulator := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "close")
			_, _ = io.WriteString(w, `{"TableNames":[],"Table":{"TableStatus":"ACTIVE"}}`)
		}))
		ctx, interrupt := context.WithCancel(t.Context())
		t.Cleanup(interrupt)
		var stderr transcript.Log
		s, err := openEmulatedStorage(ctx, emulator.URL, time.Now, &stderr)
		emulator.Close()
		if err != nil {
			t.Fatal(err)
		}
		if interrupted {
			interrupt()
		}
		s.close()
		if quiet := stderr.String() == ""; quiet != interrupted {
			t.Errorf("close() with interrupted = %t printed %q, want a warning only without Ctrl-C", interrupted, stderr.String())
		}
	}
}
