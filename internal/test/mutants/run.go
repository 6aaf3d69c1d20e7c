//go:build unix

package main

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A test counts as fast if it passes within these limits of CPU time and idle time.
const (
	fast     = time.Second
	fastIdle = 500 * time.Millisecond
)

// baseline is the result of a test on unchanged code. Cost is its CPU time, and Reaches lists the ids
// of the mutants whose code it executes.
type baseline struct {
	Passes     bool
	Cost, Idle time.Duration
	Reaches    []uint64
}

// verdict holds a mutant's results so far: the id of the test that killed it by failing, the ids of
// those that passed, and the CPU time that they used.
type verdict struct {
	Killer uint64
	Passed []uint64
	Spent  time.Duration
}

// campaign is one run of the tool. Its exported fields are the cache.
type campaign struct {
	Baselines map[uint64]baseline
	Verdicts  map[uint64]verdict

	mu       sync.Mutex // held except while a test runs
	left     time.Duration
	saved    time.Time
	reaching map[uint64][]*test
	records  map[place]record
}

func newCampaign(budget time.Duration) *campaign {
	h := &campaign{
		Baselines: map[uint64]baseline{}, Verdicts: map[uint64]verdict{},
		left: budget, reaching: map[uint64][]*test{}, records: map[place]record{},
	}
	if data, err := os.ReadFile(filepath.Join(work, "cache")); err == nil {
		check(gob.NewDecoder(bytes.NewReader(data)).Decode(h))
	}
	return h
}

func (h *campaign) save() {
	var b bytes.Buffer
	check(gob.NewEncoder(&b).Encode(h))
	write("cache", b.Bytes())
	h.saved = time.Now()
}

// each calls f on all processors, with h.mu held.
func each[T any](h *campaign, all []T, f func(T)) {
	var running sync.WaitGroup
	for range 2 * runtime.GOMAXPROCS(0) { // some tests sleep, and some mutants hang
		running.Go(func() {
			h.mu.Lock()
			defer h.mu.Unlock()
			for len(all) > 0 {
				next := all[0]
				all = all[1:]
				f(next)
				if time.Since(h.saved) > 30*time.Second {
					h.save()
				}
			}
		})
	}
	running.Wait()
	h.save()
}

// run runs tests of one package in one process.
func (h *campaign) run(tests []*test, limit, idle time.Duration, env string) (b baseline, output string) {
	h.mu.Unlock()
	defer func() { h.mu.Lock(); h.left -= b.Cost }()
	var names []string
	for _, t := range tests {
		names = append(names, "^"+strings.ReplaceAll(t.name, "/", "$/^")+"$")
	}
	tmp := must(os.MkdirTemp("", "mutant"))
	defer os.RemoveAll(tmp)
	cmd := exec.Command(tests[0].binary(), "-test.short", "-test.failfast", "-test.run="+strings.Join(names, "|"))
	// Without a PATH no test builds a binary, which would have no mutants.
	cmd.Env = []string{
		env, "MUTANT_LIMIT=" + limit.String(), "TMPDIR=" + tmp, "GOMAXPROCS=1", "GOGC=400", fmt.Sprint("START=", tests[0].start), "SEEDS=5",
		"RAPID_SEED=1", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ms", "LONG_TESTS=1",
	}
	cmd.Dir = tests[0].pkg
	cmd.WaitDelay = time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var out strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &out
	check(cmd.Start())
	idle, err := await(cmd, idle)
	syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // what the test has started
	return baseline{Passes: err == nil, Cost: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), Idle: idle}, out.String()
}

// await kills a process that has been idle for too long. On Linux a wait for the processor does not
// count, so a busy machine kills no mutant.
func await(cmd *exec.Cmd, most time.Duration) (idle time.Duration, _ error) {
	const tick = 100 * time.Millisecond
	done := make(chan error)
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case err := <-done:
			return idle, err
		case <-time.After(tick):
		}
		if !slices.ContainsFunc(must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", cmd.Process.Pid))), runnable) {
			idle += tick
		}
		if idle > most {
			cmd.Process.Kill()
		}
	}
}

func runnable(thread string) bool {
	stat, _ := os.ReadFile(thread) // it may have ended
	return bytes.Contains(stat, []byte(") R "))
}

// measure finds the fast tests and the mutants that each one reaches.
func (h *campaign) measure(all []*mutant, tests []*test) {
	exists := map[uint64]bool{}
	for _, m := range all {
		exists[m.id] = true
	}
	var unused []string
	each(h, tests, func(t *test) {
		b, known := h.Baselines[t.id]
		failed := !b.Passes && b.Cost < fast/2 && b.Idle <= fastIdle // a real failure, not a timeout, so it may have been fixed since
		if !known || failed || slices.ContainsFunc(b.Reaches, func(id uint64) bool { return !exists[id] }) {
			path := write(fmt.Sprint("reached", t.id), nil)
			defer os.Remove(path)
			b, _ = h.run([]*test{t}, fast, fastIdle, "MUTANT_REACHED="+path)
			if b.Passes {
				for number := range strings.FieldsSeq(string(must(os.ReadFile(path)))) {
					b.Reaches = append(b.Reaches, all[must(strconv.Atoi(number))-1].id)
				}
			}
			h.Baselines[t.id] = b
		}
		if !b.Passes {
			unused = append(unused, fmt.Sprintln(t.pkg, t.name, b.Cost.Round(time.Millisecond)))
		}
		for _, id := range b.Reaches {
			h.reaching[id] = append(h.reaching[id], t)
		}
	})
	log.Printf("%d mutants, %d tests; %d are slow or fail here, and are not used: %s", len(all), len(tests), len(unused), write("unused.txt", []byte(strings.Join(unused, ""))))
	for _, m := range all {
		h.recall(m)
	}
}

// killer is the test that has killed a mutant, nil if none has.
func (h *campaign) killer(m *mutant) *test {
	for _, t := range h.reaching[m.id] {
		if t.id == h.Verdicts[m.id].Killer {
			return t
		}
	}
	return nil
}

// try runs the most promising tests against m, for about depth of CPU time, until one fails.
func (h *campaign) try(m *mutant, depth time.Duration, names *regexp.Regexp) {
	if h.left <= 0 || depth <= 0 || h.killer(m) != nil {
		return
	}
	for next := h.next(m, depth, names); len(next) > 0; {
		first := next[0]
		together := func(t *test) bool { return t.pkg == first.pkg && t.start == first.start }
		batch := slices.DeleteFunc(slices.Clone(next), func(t *test) bool { return !together(t) })
		next = slices.DeleteFunc(next, together)
		passes, out := h.passes(m, batch...)
		if passes {
			continue
		}
		// A test has to fail once more, and alone: a flaky one must not kill.
		if i := slices.IndexFunc(batch, func(t *test) bool { return strings.Contains(out, "--- FAIL: "+t.name+" ") }); i > 0 {
			batch[0], batch[i] = batch[i], batch[0]
		}
		for _, t := range batch {
			if passes, _ := h.passes(m, t); !passes {
				h.Verdicts[m.id] = verdict{Killer: t.id, Passed: h.Verdicts[m.id].Passed}
				h.learn(m)
				return
			}
		}
	}
}

// passes runs tests with m active. Their time limits are multiples of their baselines, so a hang
// counts as a failure.
func (h *campaign) passes(m *mutant, tests ...*test) (bool, string) {
	limit := 150 * time.Millisecond
	idle := time.Second
	v := h.Verdicts[m.id]
	for _, t := range tests {
		b := h.Baselines[t.id]
		limit = limit + 3*b.Cost
		idle = idle + 3*b.Idle + 5*b.Cost
		v.Passed = append(v.Passed, t.id)
	}
	b, out := h.run(tests, limit, idle, fmt.Sprint("MUTANT=", m.number))
	if b.Passes {
		v.Spent += b.Cost
		h.Verdicts[m.id] = v
	}
	return b.Passes, out
}
