package aelos

import (
	"crypto/rand"
	"errors"
	"math"
	"testing"
)

func newKeys(t *testing.T) KeyPair {
	t.Helper()
	k, err := GenerateKeyPair(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// sessions runs a handshake and returns both ends of the session.
func sessions(t *testing.T) (app, boat *Session) {
	t.Helper()
	a, b := newKeys(t), newKeys(t)
	i, e, err := Initiate(rand.Reader, a, b.Public)
	if err != nil {
		t.Fatal(err)
	}
	e, s, boat, err := Respond(rand.Reader, b, a.Public, e)
	if err != nil {
		t.Fatal(err)
	}
	if app, err = i.Finish(e, s); err != nil {
		t.Fatal(err)
	}
	return app, boat
}

// Counters must increase, as section 5 of the Aelos specification requires. A repeated or lower one is a replay.
func TestCounters(t *testing.T) {
	app, boat := sessions(t)
	seal := func(counter uint64) []byte {
		t.Helper()
		out, err := boat.sealAt(nil, Snapshot, counter, []byte("x"))
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	wantOpen := func(counter uint64, sealed []byte, want error) {
		t.Helper()
		if _, err := app.Open(nil, Snapshot, counter, sealed); !errors.Is(err, want) {
			t.Fatalf("counter %d: got %v, want %v", counter, err, want)
		}
	}
	first := seal(1)
	wantOpen(1, first, nil)
	wantOpen(1, first, ErrReplayed)
	wantOpen(0, first, ErrReplayed)

	// Gaps are allowed, but a skipped counter is refused afterwards.
	second, ninth := seal(2), seal(9)
	wantOpen(9, ninth, nil)
	wantOpen(2, second, ErrReplayed)

	// A forged frame does not consume a counter.
	tenth := seal(10)
	wantOpen(500, tenth, ErrForged)
	wantOpen(10, append([]byte{tenth[0] ^ 1}, tenth[1:]...), ErrForged)
	wantOpen(10, tenth, nil)

	// A sender refuses to reuse a counter or to go back.
	for _, counter := range []uint64{10, 9, 0} {
		if _, err := boat.sealAt(nil, Outcome, counter, nil); err == nil {
			t.Fatalf("sealAt with counter %d after 10 succeeded, want an error", counter)
		}
	}
	// Types share the sequence.
	_, counter, err := boat.Seal(nil, Outcome, nil)
	if err != nil || counter != 11 {
		t.Fatalf("Seal used counter %d, %v, want 11", counter, err)
	}
	seal(math.MaxUint64)
	if _, _, err := boat.Seal(nil, Snapshot, nil); err == nil {
		t.Fatal("Seal after the highest counter succeeded, want an error")
	}
}

// Each direction has its own key, so an end cannot decrypt its own frames.
func TestDirections(t *testing.T) {
	app, boat := sessions(t)
	sealed, counter, err := boat.Seal(nil, Snapshot, []byte("x"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := boat.Open(nil, Snapshot, counter, sealed); !errors.Is(err, ErrForged) {
		t.Errorf("Open of the boat's own frame = %v, want ErrForged", err)
	}
	if _, err := app.Open(nil, Snapshot, counter, sealed); err != nil {
		t.Error(err)
	}
}

// A snapshot has no associated data; the other types have their type byte, and
// so cannot be taken for each other.
func TestTypesAreBound(t *testing.T) {
	for _, sealedAs := range []Type{Snapshot, Command, Outcome, Identify} {
		for _, openedAs := range []Type{Snapshot, Command, Outcome, Identify} {
			app, boat := sessions(t)
			sealed, counter, err := app.Seal(nil, sealedAs, []byte("x"))
			if err != nil {
				t.Fatal(err)
			}
			_, err = boat.Open(nil, openedAs, counter, sealed)
			if (sealedAs == openedAs && err != nil) || (sealedAs != openedAs && !errors.Is(err, ErrForged)) {
				t.Errorf("%#02x opened as %#02x: %v, want nil for the same type and otherwise ErrForged", sealedAs, openedAs, err)
			}
		}
	}
}
