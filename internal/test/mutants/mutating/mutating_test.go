//go:build unix

package mutating

import "testing"

// Junction swaps && and || for the active mutant (1), and leaves them alone for an inactive one (2).
func TestJunctionBecomesTheOther(t *testing.T) {
	chosen = 1
	for i := range 4 {
		a := i&1 != 0
		b := i&2 != 0
		for n, want := range map[int][2]bool{1: {a || b, a && b}, 2: {a && b, a || b}} {
			x := a != Is(n)
			y := b != Is(n)
			if got := [2]bool{Junction(n, true, x && y), Junction(n, false, x || y)}; got != want {
				t.Errorf("Junction(%d) of %t and %t = %v, want %v", n, a, b, got, want)
			}
		}
	}
}

func TestOnlyTheChosenMutantIsOn(t *testing.T) {
	chosen = 1
	got := [...]int{
		Sum(1, true, 5, 2), Sum(1, false, 5, 2), Compare(1, -1, 4, 4), Compare(1, -1, 5, 4),
		Sum(2, true, 5, 2), Sum(2, false, 5, 2), Compare(2, -1, 4, 4),
	}
	if got != [...]int{3, 7, -1, 1, 7, 3, 0} {
		t.Errorf("Sum and Compare gave %v, want [3 7 -1 1 7 3 0]", got)
	}
}
