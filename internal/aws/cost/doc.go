// Package cost estimates the relay's monthly AWS bill. It combines the usage of a simulated day
// (counts.json, from internal/test/costrun), the price list (prices.json) and the stack's
// configuration (stack.go, which a test compares with infra/).
//
// The bill includes everything that AWS charges for in the default stack, and deducts no free tier.
// It separates fixed costs (queue polling, the schedule, alarms, the dashboard) from what each
// household adds. Taxes and support plans are not included.
package cost
