//go:build !noaws

package doctor

import (
	"strings"
	"testing"
	"time"
)

func TestIgnoredQuotaRulesFailTheVerificationAtOnce(t *testing.T) {
	s := newClosedStack(t)
	s.ignoredRules = []string{"members=3", "pro:members=9"}
	proof, out, err := s.prove(t.Context(), t, time.Minute)
	said := strings.Join(strings.Fields(out), " ")
	if err != nil || proof.Verdict != Broken || !strings.Contains(said, "lacks the setting quota: members=3, pro:members=9") {
		t.Errorf("Prove = %+v, %v, and it printed\n%swant a failure that names the rules", proof, err, out)
	}
	if strings.Contains(said, "Trying again") {
		t.Errorf("Prove printed\n%swant no repetition, because only a deployment helps", out)
	}
}
