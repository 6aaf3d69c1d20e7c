package awsstack

import (
	"strings"
	"testing"

	"blindpost/shared/settings"
)

// A lifetime that is set means something else than its default, so the next deployment must still have it.
func TestALifetimeThatEqualsItsDefaultIsRecorded(t *testing.T) {
	for name, text := range map[string]string{"paired-namespace-ttl": "90d"} {
		first, err := Parse(map[string]string{name: text})
		if err != nil {
			t.Fatal(err)
		}
		second, err := Parse(Chosen(first))
		if err != nil {
			t.Fatal(err)
		}
		// Each function but disconnect decides whether a namespace has expired.
		template, err := Render(second, Code{}, Target{Region: "us-east-1"})
		if got := strings.Count(template, `"`+settings.Variable(name)+`":"`+text+`"`); err != nil || got != 3 {
			t.Errorf("the second deployment gives %s=%s to %d functions (%v), want 3", name, text, got, err)
		}
	}
}

// A lifetime that counted as set would end the pairings of admitted computers.
func TestADeploymentSetsNoLifetimeByItself(t *testing.T) {
	for _, chosen := range []map[string]string{nil, {"paired-namespace-ttl": ""}} {
		v, err := Parse(chosen)
		if err != nil {
			t.Fatal(err)
		}
		template, err := Render(v, Code{}, Target{Region: "us-east-1"})
		if err != nil || strings.Contains(template, "NAMESPACE_TTL") || strings.Contains(template, "namespace-ttl") {
			t.Errorf("the template for %v names a lifetime (%v), want none", chosen, err)
		}
	}
}
