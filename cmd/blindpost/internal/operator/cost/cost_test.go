package cost

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/aws/cost"
)

func runCostArgs(args ...string) (status int, stdout, stderr string) {
	var out, errs bytes.Buffer
	status = Run(context.Background(), cli.Env{Stdout: &out, Stderr: &errs}, args)
	return status, out.String(), errs.String()
}

func TestCostJSON(t *testing.T) {
	status, out, errs := runCostArgs("--json")
	if status != 0 || errs != "" {
		t.Fatalf("cost --json exited with %d and the errors %q, want 0 and none", status, errs)
	}
	var got struct {
		Monthly  map[string]float64 `json:"monthly_usd"`
		Watching float64            `json:"alarms_and_dashboard_usd"`
		Front    float64            `json:"binary_front_usd"`
		Counted  string             `json:"counts_date"`
		Prices   string             `json:"prices_date"`
		Bills    []cost.Bill        `json:"bills"`
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatal(err)
	}
	if len(got.Monthly) != 3 || got.Counted == "" || got.Prices == "" || got.Watching <= 0 || got.Front <= 7 || got.Front >= 8 {
		t.Errorf("cost --json = %+v, want three totals, both dates, a price for alarms, and $7 to $8 for the front", got)
	}
	for i, n := range []string{"1", "1000", "1000000"} {
		b := got.Bills[i]
		if sum := cost.Sum(b.Lines); math.Abs(got.Monthly[n]-sum) > 1e-6*sum || sum <= 0 {
			t.Errorf("the total for %s households is %v, want the sum of its lines, %v", n, got.Monthly[n], sum)
		}
	}
}

func TestCostTable(t *testing.T) {
	status, out, errs := runCostArgs("--households", "1, 25,7000")
	if status != 0 || errs != "" {
		t.Fatalf("cost exited with %d and the errors %q, want 0 and none", status, errs)
	}
	counts, err := cost.Embedded()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{counts.Date, "households", "25", "7,000", "total", "per household", "SQS, polling of jobs", "CloudWatch dashboard", "binary front (binary-front)", counts.Day[0], "Web app, API Gateway", "the web app starts", "200 prompts a day", "a check-in every 5 minutes adds"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
}

func TestCostBeginsWithItsTotal(t *testing.T) {
	_, out, _ := runCostArgs("--json")
	var bill costObject
	if err := json.Unmarshal([]byte(out), &bill); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("$%.2f a month for 1 household\n", bill.Monthly["1"])
	if _, out, _ := runCostArgs(); !strings.HasPrefix(out, want) {
		t.Errorf("cost prints %.80q, want it to begin with %q", out, want)
	}
}

func TestCostAgreesWithTheREADME(t *testing.T) {
	readme, err := os.ReadFile("../../../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, out, _ := runCostArgs("--households", "1")
	total, _, _ := strings.Cut(out, " for 1 household")
	if !strings.Contains(string(readme), "["+total+"]") || !strings.Contains(out, "spending brake") {
		t.Errorf("cost prints\n%swant the total of README.md, and a line for the brake", out)
	}
}

// Counts of another run are priced instead of those that came with the binary.
func TestCostOfOtherCounts(t *testing.T) {
	file := filepath.Join(t.TempDir(), "counts.json")
	if err := os.WriteFile(file, []byte(`{"date":"2030-01-02","household_day":{"table":{"write_units":1000000}}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	status, out, errs := runCostArgs("--json", "--counts", file, "--households", "10")
	if status != 0 {
		t.Fatalf("cost --counts exited with %d, want 0: %s", status, errs)
	}
	var got costObject
	if err := json.Unmarshal([]byte(out), &got); err != nil {
		t.Fatal(err)
	}
	const app = 0.00896  // the monthly cost of serving the web app to one household, in USD
	const brake = 0.0733 // and that of the metrics that the brake reads
	if want := 0.325 + brake + 10*(365.0/12*0.625+app); math.Abs(got.Monthly["10"]-want) > 1e-3 || got.Counted != "2030-01-02" {
		t.Errorf("cost --counts gave the totals %v for the date %s, want %v for 2030-01-02", got.Monthly, got.Counted, want)
	}
}

func TestCostUsedWrongly(t *testing.T) {
	none := filepath.Join(t.TempDir(), "none.json")
	for _, tt := range []struct {
		args   string
		status int
		want   string
	}{
		{"--help", 0, ""},
		{"--households 0", 2, "must be a number from 1"},
		{"--households 1,many", 2, `"many" must be a number`},
		{"--households 99999999999", 2, "must be a number from 1"},
		{"--other", 2, "other"},
		{"extra", 2, "unexpected argument"},
		{"--counts " + none, 1, "none.json"},
	} {
		status, _, errs := runCostArgs(strings.Fields(tt.args)...)
		if status != tt.status || !strings.Contains(errs, tt.want) {
			t.Errorf("cost %s exited with %d and %q, want %d and %q", tt.args, status, errs, tt.status, tt.want)
		}
	}
}

// The other commands know the nearest flag as well.
func TestNearestFlag(t *testing.T) {
	_, err := parseCost([]string{"--househods=1"}, &bytes.Buffer{})
	if err == nil || !strings.Contains(err.Error(), "unknown flag --househods; did you mean --households?") {
		t.Errorf("parseCost(--househods=1) = %v, want it to suggest --households", err)
	}
}
