package agentknock

import (
	"bytes"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"blindpost/shared/relay"
)

// Earlier versions read and write windows and sessions with encoding/json. The values are drawn by
// reflection, so a new field that the hand-written code lacks fails here.
func TestStoredJSONFollowsTheTags(t *testing.T) {
	word := rapid.StringMatching(`[0-9A-Za-z]{0,26}`)
	rapid.Check(t, func(t *rapid.T) {
		w := rapid.Make[window]().Draw(t, "window")
		for i := range w.Frames {
			w.Frames[i].ID, w.Frames[i].Kind = word.Draw(t, "id"), kind(word.Draw(t, "kind"))
		}
		want := encode(w).Data
		if got := w.encode(); !bytes.Equal(got, want) {
			t.Fatalf("%s is written as %s", want, got)
		}
		var read window
		if !read.decode(want) || !bytes.Equal(encode(read).Data, want) {
			t.Fatalf("%s is read as %+v", want, read)
		}
		if cut := want[:rapid.IntRange(0, len(want)-1).Draw(t, "cut")]; new(window).decode(cut) {
			t.Fatalf("%s is taken for a window", cut)
		}
		s := rapid.Make[session]().Draw(t, "session")
		if got, err := sessionOf(&relay.Conn{Private: encode(s).Data}); err != nil || !reflect.DeepEqual(*got, s) {
			t.Fatalf("%+v is read as %+v: %v", s, got, err)
		}
	})
}
