//go:build cdk

package main

import (
	"maps"
	"testing"

	"blindpost/internal/aws/awsstack"
)

const resetWarning = "because their keys are empty"

func TestEmptyKeyWarnsOfAReset(t *testing.T) {
	for name, c := range map[string]struct{ deployed, context, want string }{
		"a budget":            {deployed: "budget-email=a@example.org", context: "budget-email=", want: `"blindpost:budget-email": "a@example.org",`},
		"any other setting":   {deployed: "dashboard=true", context: "dashboard=", want: `"blindpost:dashboard": "true",`},
		"an opened relay":     {deployed: "personal=true admission=open", context: "personal=true admission=", want: `"blindpost:admission": "open",`},
		"nothing deployed":    {deployed: "personal=true", context: "personal=true admission= budget="},
		"another value":       {deployed: "throttle-rate=7", context: "throttle-rate=8"},
		"an explicit default": {deployed: "dashboard=true", context: "dashboard=false"},
		"the same default":    {deployed: "admission=ask", context: "personal=true admission="},
	} {
		t.Run(name, func(t *testing.T) {
			accountWith(c.deployed).serve(t)
			for command, s := range resolveBothWays(t, contextOf(c.context)) {
				if mentions(s.warnings, resetWarning) != (c.want != "") || (c.want != "" && !mentions(s.warnings, c.want)) {
					t.Errorf("%s warns %q, want a reset of %q", command, s.warnings, c.want)
				}
			}
		})
	}
}

func TestLeavingAdmittedWarnsOfTheExpiry(t *testing.T) {
	for _, keys := range []string{"", "admitted="} {
		accountWith("admitted=aelos/harbour").serve(t)
		s, err := resolveSettings(t.Context(), contextOf(keys), sampleTarget, sampleVersion, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !mentions(s.warnings, "expire after 90 idle days") {
			t.Errorf("the context %q warns %q, want the expiry in it", keys, s.warnings)
		}
	}
}

// A revert brings back the example's cdk.json, and must thereby undo a change of any protective setting.
func TestExampleInheritsNoProtection(t *testing.T) {
	example := contextIn(t, teamFiles+"cdk.json")
	for _, name := range protection {
		if example[contextKey(name)] == nil {
			t.Errorf("the example's cdk.json lacks %s", contextKey(name))
		}
	}
	const changes = " admission=open throttle-rate=7 throttle-burst=70 brake-allowance=1 budget=9 budget-email=a@example.org"
	accountWith(privateRelay + changes + " table-name=Restored").serve(t)
	s, err := resolveSettings(t.Context(), example, sampleTarget, sampleVersion, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := awsstack.Chosen(s.Values), settingsOf(privateRelay+" table-name=Restored"); !maps.Equal(got, want) {
		t.Errorf("after the revert the settings are %v, want %v", got, want)
	}
	for name := range settingsOf(changes) {
		if !mentions(s.warnings, contextKey(name)+`"`) {
			t.Errorf("the warnings are %q, want %s in them", s.warnings, name)
		}
	}
}
