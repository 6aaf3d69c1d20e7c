package cost

import (
	"maps"
	"math"
	"testing"
)

// alwaysFree has AWS's monthly allowances that do not expire, each with the prices that share it. DynamoDB's free
// capacity is not among them, because it does not apply to a table on demand.
var alwaysFree = []struct {
	prices []string
	units  float64
}{
	{[]string{"lambda_request"}, 1e6},
	{[]string{"lambda_gb_second"}, 400e3},
	{[]string{"sqs_fifo"}, 1e6},
	{[]string{"sns_request"}, 1e6},
	{[]string{"sns_push"}, 1e6},
	{[]string{"dynamo_storage"}, 25},
	{[]string{"log_lambda", "log_other", "log_storage"}, 5},
	{[]string{"transfer_out"}, 100},
}

// docs/relay/aws-cost.md has this figure.
func TestHouseholdWithinTheAlwaysFreeAllowances(t *testing.T) {
	counts, err := Embedded()
	if err != nil {
		t.Fatal(err)
	}
	total := func(changed map[string]Price) float64 {
		prices, err := ListPrices()
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(prices.Prices, changed)
		bill, err := NewBill(counts, prices, 1)
		if err != nil {
			t.Fatal(err)
		}
		return bill.WithBrake(counts).Total
	}
	free := map[string]Price{}
	for _, allowance := range alwaysFree {
		// Several lines of the bill have the same price. At a dollar a unit, they add their sum of units to the total.
		atOneDollar := map[string]Price{}
		atNothing := map[string]Price{}
		for _, name := range allowance.prices {
			atOneDollar[name] = Price{Tiers: []Tier{{USD: 1}}}
			atNothing[name] = Price{Tiers: []Tier{{USD: 0}}}
		}
		if used := total(atOneDollar) - total(atNothing); used > allowance.units {
			t.Errorf("a household uses %.0f units of %v, want at most the free %.0f", used, allowance.prices, allowance.units)
		}
		maps.Copy(free, atNothing)
	}
	if got := total(free); math.Abs(got-0.38) > 0.01 {
		t.Errorf("a household pays %.4f USD a month beyond the allowances, want about 0.38", got)
	}
}
