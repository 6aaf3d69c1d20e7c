package core

import (
	"fmt"
	"testing"
	"time"
)

func TestJitterAndLooksStayInTheirTime(t *testing.T) {
	r := bare(&Env{}, Limits{})
	if d := r.Jitter(time.Second); d <= 0 || d >= time.Second || r.Jitter(0) != 0 {
		t.Errorf("Jitter(1s) = %v, want a value between 0 and 1s, and 0 for Jitter(0)", d)
	}
	for i := range 20 {
		if d := nextLivenessCheck(noon, fmt.Sprint(i)).Sub(noon); d <= 0 || d > livenessEvery {
			t.Errorf("nextLivenessCheck is in %v, want within %v", d, livenessEvery)
		}
	}
}
