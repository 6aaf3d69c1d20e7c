package backend

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"blindpost/shared/client/skald"
)

func TestReadLines(t *testing.T) {
	const limit = 1 << 20
	longest := strings.Repeat("x", limit)
	for _, c := range []struct {
		name    string
		input   io.Reader
		want    []string
		wantErr string
	}{
		{"as Windows writes them", strings.NewReader("\uFEFFa\r\n\r\n \t\nb"), []string{"a", "b"}, ""},
		{"byte by byte", iotest.OneByteReader(strings.NewReader("\uFEFFa\nb\n")), []string{"a", "b"}, ""},
		{"at the limit", strings.NewReader(longest + "\nb\n"), []string{longest, "b"}, ""},
		{"over the limit", strings.NewReader("a\n" + longest + "x\nb\n"), []string{"a"}, "at most 1 MiB"},
		{"cut by an error", io.MultiReader(strings.NewReader("a\nb"), iotest.ErrReader(io.ErrClosedPipe)), []string{"a"}, "closed pipe"},
	} {
		var got []string
		var gotErr string
		for line, err := range readLines(c.input, limit) {
			if err != nil {
				gotErr = err.Error()
				continue
			}
			got = append(got, string(line))
		}
		if !slices.Equal(got, c.want) || (gotErr == "") != (c.wantErr == "") || !strings.Contains(gotErr, c.wantErr) {
			t.Errorf("%s: readLines = %.20q, %q, want %.20q, %q", c.name, got, gotErr, c.want, c.wantErr)
		}
	}
}

const somePhone = `"phone":"00000000000000000000000000000000000000000000000000000000000000aa"`

func call(method, params string) string {
	return `{"jsonrpc":"2.0","id":7,"method":"` + method + `","params":` + params + `}`
}

var badLines = []struct {
	line, id string
	code     int
	cause    string
}{
	{`secret`, "null", codeParse, "near byte"},
	{`{"id":7,"params":{"body":NaN}}`, "7", codeParse, "near byte"},
	{call("status", "{}") + ` secret`, "7", codeParse, "one JSON value"},
	{call("send", `{"kind":"secret`+"\xfc"+`"}`), "7", codeParse, "UTF-8"},
	{"{\x00\"\x00i\x00d\x00", "null", codeParse, "UTF-8"},
	{call("send", strings.Repeat("[", 20_000)+strings.Repeat("]", 20_000)), "7", codeParse, "near byte"},
	{`[` + call("status", "{}") + `]`, "null", codeRequest, "batch"},
	{`{"jsonrpc":"2.0","method":"status"}`, "null", codeRequest, "id must"},
	{`{"jsonrpc":"2.0","id":{},"method":"status"}`, "null", codeRequest, "id must"},
	{`{"jsonrpc":"2.0","id":7,"id":8,"method":"status"}`, "7", codeRequest, `"id" must be given only once`},
	{`{"id":"a","method":"status"}`, `"a"`, codeRequest, "jsonrpc must"},
	{`{"jsonrpc":"2.0","id":-1.50,"method":3}`, "-1.50", codeRequest, "method must"},
	{call("Status", "{}"), "7", codeMethod, `unknown method "Status"`},
	{call("ack", `["secret"]`), "7", codeParams, "by name"},
	{call("ack", `{"ID":"secret"}`), "7", codeParams, `unknown parameter "ID"`},
	{call("ack", `{"id":"a"}`), "7", codeParams, "no message awaits"},
	{call("ack", `[]`), "7", codeParams, "id must"},
	{call("next", `{"timeout":-1}`), "7", codeParams, "timeout must"},
	{call("next", `{"timeout":"1"}`), "7", codeParams, "timeout must"},
	{call("next", `{"timeout":1e999}`), "7", codeParams, "timeout must"},
	{call("revoke", `{"phone":"secret"}`), "7", codeParams, "phone must"},
	{call("approve", `{`+somePhone+`,"digits":12345}`), "7", codeParams, "digits must"},
	{call("send", `{`+somePhone+`}`), "7", codeParams, "kind must"},
	{call("send", `{`+somePhone+`,"kind":""}`), "7", codeParams, "kind must"},
	{call("send", `{`+somePhone+`,"kind":"k","body":"secret"}`), "7", codeParams, "body must be an object"},
	{call("send", `{`+somePhone+`,"kind":"k","live":1}`), "7", codeParams, "live must"},
	{call("send", `{`+somePhone+`,"kind":"k","body":{"id":"secret"}}`), "7", codeParams, `member "id"`},
	{call("send", `{`+somePhone+`,"kind":"k","body":{"kind":1}}`), "7", codeParams, `member "kind"`},
	{call("send", `{`+somePhone+`,"kind":"k","body":{"ts":1}}`), "7", codeParams, `member "ts"`},
	{call("send", `{`+somePhone+`,"kind":"k","body":{"v":1}}`), "7", codeParams, `member "v"`},
	{call("send", `{`+somePhone+`,"kind":"k","body":{"secret":1,"secret":2}}`), "7", codeParams, "duplicate"},
	{call("send", `{`+somePhone+`,"kind":"k"}`), "7", codeOther, "no such phone"},
}

// respondTo gives a line to a server that is stopping, so that no call waits, and returns the output.
func respondTo(t testing.TB, line []byte) []byte {
	t.Helper()
	s, err := newServer(&skald.MemoryStore{}, Options{Relay: "ws://localhost"}, newOutput(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	s.stop(errStopped)
	s.handle(line)
	if s.waiting > 0 {
		<-s.finished
	}
	return s.output.unwritten
}

func TestBadLinesNameTheirCause(t *testing.T) {
	for _, c := range badLines {
		output := respondTo(t, []byte(c.line))
		var got response
		if err := json.Unmarshal(output, &got); err != nil || got.Error == nil {
			t.Errorf("%.80q is answered with %s, want an error", c.line, output)
			continue
		}
		if string(got.ID) != c.id || got.Error.Code != c.code || !strings.Contains(got.Error.Message, c.cause) {
			t.Errorf("%.80q is answered with %s, want the id %s, the code %d and %q", c.line, output, c.id, c.code, c.cause)
		}
		if bytes.Contains(output, []byte("secret")) {
			t.Errorf("%.80q is answered with %s, which quotes its content", c.line, output)
		}
	}
}

// FuzzInput checks that each line gets one response in ASCII, with either a result or an error.
func FuzzInput(f *testing.F) {
	for _, c := range badLines {
		if len(c.line) < 1000 {
			f.Add([]byte(c.line))
		}
	}
	for name := range methods {
		f.Add([]byte("\uFEFF" + call(name, "null") + "\r\n\n" + `{"jsonrpc":"2.0","id":"é🌍","method":"status"}`))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		for line, err := range readLines(bytes.NewReader(input), 1<<20) {
			if err != nil {
				return
			}
			output := respondTo(t, line)
			var got map[string]json.RawMessage
			isLine := bytes.IndexByte(output, '\n') == len(output)-1
			isASCII := utf8.RuneCount(output) == len(output) && utf8.Valid(output)
			if !isLine || !isASCII || json.Unmarshal(output, &got) != nil {
				t.Fatalf("%q is answered with %q, want one line of JSON in ASCII", line, output)
			}
			if got["id"] == nil || (got["result"] == nil) == (got["error"] == nil) {
				t.Fatalf("%q is answered with %s, want an id, and a result or an error", line, output)
			}
		}
	})
}

func TestOutputIsBounded(t *testing.T) {
	o := newOutput(io.Discard)
	o.unwritten = make([]byte, maxUnwritten+1)
	if err := o.write(response{}); !errors.Is(err, errNotRead) {
		t.Errorf("write behind %d unread bytes = %v, want errNotRead", len(o.unwritten), err)
	}
}
