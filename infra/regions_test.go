//go:build cdk

package main

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/awsstack"
)

var (
	lintDir       = flag.String("lint-dir", "", "folder for the templates that .ci/infra lints")
	allRegions    = flag.String("regions", "eu-north-1 us-east-1", "regions, separated by spaces")
	budgetRegions = flag.String("budget-regions", "us-east-1", "those of them whose CloudFormation has budgets")
)

// With its flags, this test compares our list of regions with that of cfn-lint, and writes the two templates that
// `blindpost aws deploy --budget-email` sends to them.
func TestBudgetInEveryRegion(t *testing.T) {
	chosen := map[string]string{"budget-email": "you@example.org", "brake": "true"}
	v, err := awsstack.Parse(chosen)
	if err != nil {
		t.Fatal(err)
	}
	for _, region := range strings.Fields(*allRegions) {
		want := slices.Contains(strings.Fields(*budgetRegions), region)
		template, err := awsstack.Render(v, sampleCode, awsstack.Target{Region: region})
		if err != nil {
			t.Fatal(err)
		}
		if has := strings.Contains(template, "AWS::Budgets::Budget"); has != want {
			t.Errorf("%s: the template has a budget: %v, want %v", region, has, want)
		}
		if !strings.Contains(template, "AWS::SNS::Subscription") {
			t.Errorf("%s: the brake mails nobody", region)
		}
		if err := readKeys(t, chosen).checkRegion(region); (err == nil) != want {
			t.Errorf("checkRegion(%s) = %v, want an error only where there are no budgets", region, err)
		}
		if err := readKeys(t, nil).checkRegion(region); err != nil {
			t.Errorf("%s: a stack without a budget is refused: %v", region, err)
		}
		name := "WithoutBudget.template.json"
		if want {
			name = "WithBudget.template.json"
		}
		if *lintDir != "" {
			if err := os.WriteFile(filepath.Join(*lintDir, name), []byte(template), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}
