package chaos

import (
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"
)

// usage is what the relay holds when nobody is connected.
type usage struct {
	heap, resident  float64 // bytes; heap is what is live after a collection
	objects         float64 // in the heap
	goroutines, fds float64
	file            float64 // bytes of the database
	connections     float64 // so far
	stacks          []byte  // of the goroutines
}

func (u usage) String() string {
	return fmt.Sprintf("heap %.1f MB in %.0f objects, resident %.0f MB, %.0f goroutines, %.0f files, database %.1f MB",
		u.heap/(1<<20), u.objects, u.resident/(1<<20), u.goroutines, u.fds, u.file/(1<<20))
}

// measure collects garbage and looks at what is left.
func (s *scenario) measure() usage {
	s.t.Helper()
	time.Sleep(1100 * time.Millisecond) // let the relay's one-second timers expire
	s.relay.get("/debug/pprof/heap?gc=1")
	// Objects in a sync.Pool survive one collection, so collect again. Read the heap figures from the
	// profile, because the metrics would include the garbage that writing the profile creates.
	profile := s.relay.get("/debug/pprof/heap?gc=1&debug=1")
	stat := func(name string) (v float64) {
		_, rest, _ := strings.Cut(string(profile), "\n# "+name+" = ")
		if _, err := fmt.Sscan(rest, &v); err != nil {
			s.t.Fatalf("the heap profile has no %s: %v", name, err)
		}
		return v
	}
	m := s.relay.scrape()
	info, err := os.Stat(s.relay.Database)
	if err != nil {
		s.t.Fatal(err)
	}
	n, stacks := s.relay.goroutines()
	return usage{
		heap: stat("HeapAlloc"), objects: stat("HeapObjects"),
		resident:   m.one(s.t, "process_resident_memory_bytes"),
		goroutines: n, stacks: stacks, fds: m.one(s.t, "process_open_fds"), file: float64(info.Size()),
		connections: m.one(s.t, "blindpost_connects_accepted_total"),
	}
}

// goroutines counts the goroutines in the relay's profile. The metric go_goroutines would include
// the five or nine that collect the metrics.
func (r *Relay) goroutines() (n float64, stacks []byte) {
	r.t.Helper()
	stacks = r.get("/debug/pprof/goroutine?debug=1")
	if _, err := fmt.Sscanf(string(stacks), "goroutine profile: total %f", &n); err != nil {
		r.t.Fatalf("failed to read the profile of goroutines: %v\n%.100s", err, stacks)
	}
	return n, stacks
}

// growth lists the resources that have grown. It compares the minimum of the last third of the
// rounds with that of the first third, so that a spike in one round does not count.
func growth(rounds []usage) (grown []string) {
	third := len(rounds) / 3
	early := rounds[:third]
	late := rounds[len(rounds)-third:]
	fresh := late[0].connections - early[0].connections
	for _, c := range []struct {
		what    string
		of      func(usage) float64
		allowed float64
	}{
		// The allowances grow by 50 bytes and half an object for each new connection, so a full run
		// detects a leak of one object per connection. The short run allows more, because its pending
		// timers still grow.
		{"heap", func(u usage) float64 { return u.heap }, 1<<19 + 50*fresh},
		{"objects in the heap", func(u usage) float64 { return u.objects }, float64(shortOrFull(6000, 1500)) + 0.5*fresh},
		{"goroutines", func(u usage) float64 { return u.goroutines }, 3},
		{"open files", func(u usage) float64 { return u.fds }, 2},
		{"resident memory", func(u usage) float64 { return u.resident }, 16 << 20},
		{"database", func(u usage) float64 { return u.file }, 4 << 20},
	} {
		least := func(rounds []usage) float64 {
			v := math.Inf(1)
			for _, u := range rounds {
				v = min(v, c.of(u))
			}
			return v
		}
		from, to := least(early), least(late)
		if to > from+c.allowed {
			grown = append(grown, fmt.Sprintf("%s: from %.0f to %.0f", c.what, from, to))
		}
	}
	return grown
}

func TestGrowth(t *testing.T) {
	const goroutines = 11
	// play simulates a run that leaks leak goroutines in each round, and has held[n] temporary ones
	// in round n.
	play := func(leak float64, held ...float64) (rounds []usage) {
		for n := range soakRounds() {
			u := usage{heap: 5 << 20, objects: 33_000, resident: 33 << 20, goroutines: goroutines, fds: 13, connections: 100 * float64(n)}
			u.goroutines += leak * float64(n)
			if n < len(held) {
				u.goroutines += held[n]
			}
			rounds = append(rounds, u)
		}
		return rounds
	}
	late := make([]float64, soakRounds())
	late[len(late)-1] = 8
	for _, tt := range []struct {
		name   string
		rounds []usage
		grown  bool
	}{
		{"nothing", play(0), false},
		{"much at the start", play(0, 9, 4, 1), false},
		{"much at the end, once", play(0, late...), false},
		{"one a round", play(1), true},
	} {
		grown := growth(tt.rounds)
		if (!tt.grown && len(grown) > 0) || (tt.grown && (len(grown) != 1 || !strings.HasPrefix(grown[0], "goroutines: "))) {
			t.Errorf("%s: growth = %q, want growth of goroutines: %v", tt.name, grown, tt.grown)
		}
	}
}

// wantNoGrowth fails the test if something has grown, and says what there was.
func wantNoGrowth(t *testing.T, rounds []usage) {
	t.Helper()
	grown := growth(rounds)
	if len(grown) == 0 {
		return
	}
	for n, u := range rounds {
		t.Logf("round %d, after %.0f connections: %v", n, u.connections, u)
	}
	t.Errorf("this has grown over the rounds: %s\nthe goroutines at the end: %s", strings.Join(grown, "; "), rounds[len(rounds)-1].stacks)
}
