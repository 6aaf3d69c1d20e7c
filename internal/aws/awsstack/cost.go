package awsstack

import (
	"fmt"
	"math"
	"slices"

	"blindpost/internal/aws/flood"
	"blindpost/shared/settings"
)

// FrameFunctionCost says what the setting frame-function costs. A simulation in internal/test/costrun checks the figure.
const FrameFunctionCost = "It adds a function call to each frame, which costs a household about 0.02 USD a month, " +
	"and a cold start after some idle minutes."

func throttleOf(v settings.Values) flood.Throttle {
	return flood.Throttle{Rate: settings.ThrottleRate.Of(v), Burst: settings.ThrottleBurst.Of(v), Edge: settings.Edge.Of(v)}
}

// allowanceOf returns, in USD, the daily spending above which the spending brake blocks traffic. The setting is in
// cents.
func allowanceOf(v settings.Values) float64 { return float64(settings.BrakeAllowance.Of(v)) / 100 }

// WorstCase says what a flood can cost with these effective settings.
func WorstCase(v settings.Values) string {
	throttle := throttleOf(v)
	unbraked := 10 * math.Round(throttle.Monthly()/10)
	text := fmt.Sprintf("A flood at the throttle of %d frames a second could cost %.0f USD a month. Closed admission does not lower that.",
		throttle.Rate, unbraked)
	if settings.Brake.Of(v) {
		text = fmt.Sprintf("The spending brake holds a flood to about %.0f USD a month, instead of %.0f. "+
			"It is no hard stop, because AWS throttles by best effort, and it blocks you too until midnight UTC.",
			throttle.MonthlyBraked(allowanceOf(v)), unbraked)
	}
	if settings.BinaryFront.Of(v) || v.IsSet(settings.Fronts) {
		text += " No throttle applies to a binary front."
	}
	return text
}

// budgetRegions are the commercial regions whose CloudFormation has AWS::Budgets::Budget. `make test-infra` compares
// them with the schemas of cfn-lint.
var budgetRegions = []string{
	"ap-northeast-1", "ap-northeast-2", "ap-south-1", "ap-southeast-1", "ap-southeast-2", "ca-central-1",
	"eu-central-1", "eu-west-1", "eu-west-2", "eu-west-3", "me-south-1", "sa-east-1",
	"us-east-1", "us-east-2", "us-west-1", "us-west-2",
}

// HasBudgetResource reports whether a stack in this region can contain a budget. Elsewhere only the Budgets API can make one.
func HasBudgetResource(region string) bool { return slices.Contains(budgetRegions, region) }
