//go:build unix

// Package mutating is the runtime of the code that command mutants has rewritten. MUTANT is the
// number of the mutant that is active. MUTANT_REACHED is a file for the numbers of those that would
// have changed something. MUTANT_LIMIT is the processor time after which the process ends.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package mutating

import (
	"cmp"
	"fmt"
	"os"
	"runtime/metrics"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// Most is an exclusive upper bound for mutant numbers.
const Most = 1 << 16

const maxMemory = 1 << 30

var (
	chosen, _  = strconv.Atoi(os.Getenv("MUTANT"))
	reached, _ = os.OpenFile(os.Getenv("MUTANT_REACHED"), os.O_WRONLY|os.O_APPEND, 0)
	noted      [Most]atomic.Bool
)

func init() {
	if limit, err := time.ParseDuration(os.Getenv("MUTANT_LIMIT")); err == nil {
		watch(limit)
	}
}

// watch ends a mutant that loops. It goes by processor time, so a busy machine kills none. It keeps
// no goroutine, because some tests look for those.
func watch(limit time.Duration) {
	memory := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	time.AfterFunc(50*time.Millisecond, func() {
		var u syscall.Rusage
		syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		metrics.Read(memory)
		if time.Duration(u.Utime.Nano()+u.Stime.Nano()) > limit || memory[0].Value.Uint64() > maxMemory {
			fmt.Println("over the limit of time or memory")
			os.Exit(3)
		}
		watch(limit)
	})
}

// On reports whether a mutant is on.
func On(n int) bool {
	if reached != nil {
		note(n)
	}
	return n == chosen
}

// Is is On for a place that does not count as reached.
func Is(n int) bool { return n == chosen }

// Junction finishes a && or a || whose operands the mutant has negated, by De Morgan. A && that is
// true and a || that is false have equal operands, so the mutant would have changed nothing.
func Junction(n int, and, result bool) bool {
	if result != and {
		On(n)
	}
	return result != Is(n)
}

func note(n int) {
	if !noted[n].Load() && !noted[n].Swap(true) {
		fmt.Fprintln(reached, n)
	}
}

// Compare is cmp.Compare, but the mutant gives tie for equal values. That moves a boundary by one.
func Compare[T cmp.Ordered](n, tie int, a, b T) int {
	if a == b && On(n) {
		return tie
	}
	return cmp.Compare(a, b)
}

// Sum is a+b or a-b, and the other one for the mutant.
func Sum[T ~int | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64](n int, plus bool, a, b T) T {
	if plus != (b != 0 && On(n)) {
		return a + b
	}
	return a - b
}
