package aelos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func add(t *testing.T, s *Sampler, readings ...Reading) {
	t.Helper()
	for _, r := range readings {
		if err := s.Add(r); err != nil {
			t.Fatalf("Add(%.80q) = %v", r, err)
		}
	}
}

func wantWindow(t *testing.T, s *Sampler, want ...Reading) {
	t.Helper()
	if got := decoded(t, s.Flush(windowEnd)); !reflect.DeepEqual(got, want) {
		t.Errorf("Flush = %.80q, want %.80q", got, want)
	}
}

// filler returns a reading whose value is a string of n times a letter.
func filler(path, letter string, n int) Reading {
	return Reading{Path: path, Value: []byte(`"` + strings.Repeat(letter, n) + `"`)}
}

func TestWindowKeepsWhatArrivedLast(t *testing.T) {
	var s Sampler
	position := Reading{"navigation.position", []byte(`{"latitude":54.5,"longitude":10.25}`), "gps.GP", "2026-08-10T12:00:00Z"}
	// The order of arrival decides, although this source's clock is behind.
	depth := Reading{depthPath, []byte("4.2"), "stern.II", "2020-01-01T00:00:00Z"}
	add(t, &s, Reading{depthPath, []byte("4.1"), "bow.SD", "2026-08-10T12:00:00Z"}, position, depth)
	wantWindow(t, &s, depth, position)

	if got, want := string(s.Flush(windowEnd)), `{"ts":1786000000000,"updates":[]}`; got != want {
		t.Errorf("Flush of a quiet window = %s, want %s", got, want)
	}

	bare := Reading{Path: depthPath, Value: []byte("null")}
	add(t, &s, depth, bare)
	wantWindow(t, &s, bare)
}

func TestMembersUnderTheEmptyPathArePaths(t *testing.T) {
	var s Sampler
	add(t, &s,
		Reading{Value: []byte(` {"name": "Petrel", "mmsi": "211234560", "flag": "DE"}`), Source: "a"},
		Reading{Value: []byte(`{"name":"Tern"}`), Source: "b"},
		Reading{Path: "flag", Value: []byte(`"DK"`)},
		Reading{Value: []byte(`{}`)},
		Reading{Value: []byte(`null`)},
	)
	wantWindow(t, &s,
		Reading{Value: []byte(`{"name":"Tern"}`), Source: "b"},
		Reading{Value: []byte(`{"mmsi":"211234560"}`), Source: "a"},
		Reading{Path: "flag", Value: []byte(`"DK"`)},
		Reading{Value: []byte(`null`)},
	)

	err := s.Add(Reading{Value: fmt.Appendf(nil, `{"a":1,"b":%s,"c":3}`, filler("", "x", maxFrame).Value)})
	if !errors.Is(err, errTooLarge) {
		t.Errorf("Add with one member that is too large = %v, want %v", err, errTooLarge)
	}
	wantWindow(t, &s, Reading{Value: []byte(`{"a":1}`)}, Reading{Value: []byte(`{"c":3}`)})
}

func TestSamplerCopiesTheValue(t *testing.T) {
	var s Sampler
	buffer := []byte("1")
	add(t, &s, Reading{Path: "a", Value: buffer})
	buffer[0] = '2'
	wantWindow(t, &s, Reading{Path: "a", Value: []byte("1")})
}

func TestWhatDoesNotFitGoesFirst(t *testing.T) {
	var s Sampler
	a := filler("a", "x", 40_000)
	small := filler("small", "x", 1)
	add(t, &s, a, filler("b", "x", 40_000), small)
	wantWindow(t, &s, a, small)

	newerB := filler("b", "y", 40_000)
	add(t, &s, a, newerB)
	wantWindow(t, &s, newerB)
	wantWindow(t, &s, a)
	wantWindow(t, &s)
}

// The limit is exact: two readings share a snapshot if and only if the sealed frame has at most 64 KiB.
func TestFullSnapshotFillsTheFrame(t *testing.T) {
	relay := newHostileRelay(t, 1)
	first := filler("a", "x", 30_000)
	both, _ := EncodeSnapshot(windowEnd, []Reading{first, filler("b", "x", 0)})
	room := 65536 - len(relay.publish(string(both))[0].Data) - len(Tag{})

	var s Sampler
	add(t, &s, first, filler("b", "x", room))
	frames, err := relay.boat.Publish(s.Flush(windowEnd))
	if err != nil || len(frames[0].Data) != 65536 || s.Len() != 0 {
		t.Errorf("the frame has %d bytes (%v) and %d paths wait, want 65536 and none", len(frames[0].Data), err, s.Len())
	}
	add(t, &s, first, filler("b", "x", room+1))
	wantWindow(t, &s, first)
}

// A reading that was accepted and never fitted would wait for ever.
func TestLargestReadingFitsAtAnyTime(t *testing.T) {
	accepted := 0
	for n := maxSnapshot - 100; n < maxSnapshot; n++ {
		var s Sampler
		err := s.Add(filler("a", "x", n))
		if err == nil {
			accepted++
		} else if !errors.Is(err, errTooLarge) {
			t.Fatalf("Add of %d bytes = %v, want nil or %v", n, err, errTooLarge)
		}
		if size := len(s.Flush(widestTS)); size > maxSnapshot || s.Len() != 0 {
			t.Fatalf("after Add of %d bytes, Flush returns %d bytes and leaves %d paths", n, size, s.Len())
		}
	}
	if accepted == 0 || accepted == 100 {
		t.Errorf("%d of 100 sizes around the limit were accepted", accepted)
	}
}

func TestSamplerBoundsItsMemory(t *testing.T) {
	var s Sampler
	const fit = 17 // 17 times 60,000 bytes are less than 1 MiB, and 18 times are more
	for i := range fit {
		add(t, &s, filler(strconv.Itoa(i), "x", 60_000))
	}
	extra := filler("extra", "x", 60_000)
	if err := s.Add(extra); !errors.Is(err, errFull) || s.Len() != fit {
		t.Errorf("Add to a full sampler = %v and leaves %d paths, want %v and %d", err, s.Len(), errFull, fit)
	}
	newer := filler("0", "y", 60_000)
	add(t, &s, newer) // a replacement needs no more room
	if err := s.Add(filler("0", "z", maxFrame)); !errors.Is(err, errTooLarge) {
		t.Errorf("Add of a whole frame = %v, want %v", err, errTooLarge)
	}
	wantWindow(t, &s, newer)
	add(t, &s, extra)
}

// Under a load that never fits, each snapshot has only the latest values, each once, and no path waits for ever.
func TestSamplerUnderOverload(t *testing.T) {
	const paths = 24
	random := rand.New(rand.NewPCG(1, 2))
	var s Sampler
	latest := map[string]Reading{}
	var waiting []string // oldest first
	for window := range 40 {
		for range paths {
			r := filler(strconv.Itoa(random.IntN(paths)), "x", random.IntN(20_000))
			r.Source = strings.Repeat("<", random.IntN(3)) // it grows when it is escaped
			add(t, &s, r)
			latest[r.Path] = r
			if !slices.Contains(waiting, r.Path) {
				waiting = append(waiting, r.Path)
			}
		}
		snapshot := s.Flush(windowEnd)
		readings := decoded(t, snapshot)
		if len(snapshot) > maxSnapshot || readings[0].Path != waiting[0] {
			t.Fatalf("window %d has %d bytes and begins with %s, want at most %d and %s", window, len(snapshot), readings[0].Path, maxSnapshot, waiting[0])
		}
		for _, r := range readings {
			if !reflect.DeepEqual(r, latest[r.Path]) {
				t.Fatalf("window %d has %.20q, want %.20q", window, r, latest[r.Path])
			}
			delete(latest, r.Path)
			waiting = slices.DeleteFunc(waiting, func(path string) bool { return path == r.Path })
		}
		if s.Len() != len(waiting) {
			t.Fatalf("Len after window %d = %d, want %d", window, s.Len(), len(waiting))
		}
	}
}
