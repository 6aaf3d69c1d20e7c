//go:build unix

// Package mutating is the runtime of the code that command mutants has rewritten. MUTANT is the
// number of the mutant that is active. MUTANT_REACHED is a file for the numbers of those that would
// have changed something. MUTANT_LIMIT is the processor time after which the process ends.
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

// watch exits the process once it exceeds limit or maxMemory, as a mutant with an endless loop does.
// It measures CPU time, so a busy machine causes no false result. It uses timers, because some tests
// check for leaked goroutines.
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

// On reports whether mutant n is active, and records that the test has reached it.
func On(n int) bool {
	if reached != nil {
		note(n)
	}
	return n == chosen
}

// Is is On for a place that does not count as reached.
func Is(n int) bool { return n == chosen }

// Junction implements the mutant that swaps && and ||. When mutant n is active, the rewritten code
// negates both operands and Junction negates the result (De Morgan's law). and says that the original
// operator is &&. A true && or a false || does not count as reaching the mutant.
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

// Compare is like cmp.Compare, but returns tie for equal values when mutant n is active. That turns <
// into <=, for example.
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
