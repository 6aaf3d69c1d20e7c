package cost

import (
	"slices"

	"blindpost/internal/aws/flood"
	"blindpost/shared/settings"
)

// Counted returns the requests of u as the spending brake counts them.
func (u Use) Counted() flood.Traffic {
	messages := u.API.In + u.API.Out + 2*u.API.Connects // MessageCount includes each connect and disconnect
	return flood.Traffic{Connects: u.API.Connects, Messages: messages}
}

// WithBrake adds what the spending brake pays for reading its metrics. It reads them more often as the allowance runs
// out, and a larger relay has a larger allowance. So every bill has the price for one household with the default settings.
func (b Bill) WithBrake(c Counts) Bill {
	v := settings.Defaults()
	throttle := flood.Throttle{Rate: settings.ThrottleRate.Of(v), Burst: settings.ThrottleBurst.Of(v)}
	allowance := float64(settings.BrakeAllowance.Of(v)) / 100
	usd := throttle.Counting(allowance - c.Household.Counted().USD()/2) // what is left at noon
	b.Lines = append(slices.Clip(b.Lines), Line{Name: "CloudWatch, spending brake", Units: usd / flood.PerMetric, Unit: "read of a metric", USD: usd})
	b.Total = Sum(b.Lines)
	return b
}
