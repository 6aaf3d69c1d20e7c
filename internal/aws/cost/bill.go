package cost

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Line is one line of a bill.
type Line struct {
	Name string `json:"name"`
	// Units is the monthly quantity, and Unit names what it counts.
	Units float64 `json:"units"`
	Unit  string  `json:"unit"`
	USD   float64 `json:"usd"`
}

// Bill is the estimated AWS bill for one month. A household is one agent with its phones.
type Bill struct {
	Households int `json:"households"`
	// Lines are what the relay needs. Their sum is Total.
	Lines []Line  `json:"lines"`
	Total float64 `json:"usd"`
	// Watching is the cost of monitoring, which is off by default: a few alarms, the dashboard, and
	// the jobs queue that comes with them. It does not depend on the number of households.
	Watching []Line `json:"watching"`
	// AccessLog is the cost of API Gateway's access log, which is off by default.
	AccessLog []Line `json:"access_log"`
	// Edge is what CloudFront in front adds, which is off by default.
	Edge []Line `json:"edge"`
	// Front is what the machine of the binary front costs, which is off by default.
	Front []Line `json:"front"`
}

// Each returns the cost per household.
func (b Bill) Each() float64 { return b.Total / float64(b.Households) }

// Sum adds lines up.
func Sum(lines []Line) float64 {
	sum := 0.0
	for _, l := range lines {
		sum += l.USD
	}
	return sum
}

// NewBill prices a month with so many households, at least one. It fails if the price
// list lacks a price, or the counts name a function or a queue that is not in the
// stack.
func NewBill(c Counts, p Prices, households int) (Bill, error) {
	return newBill(c, p, households, appStarts)
}

// PromptsADay is how many prompts of a coding agent the household of Counts.Prompts answers.
const PromptsADay = 200

// NewPromptsBill is [NewBill] for households that open the web app for each of their prompts.
func NewPromptsBill(c Counts, p Prices, households int) (Bill, error) {
	if c.Prompts == nil {
		return Bill{}, errors.New("failed to make a bill: the counts have no day of prompts")
	}
	c.Household = *c.Prompts
	return newBill(c, p, households, PromptsADay)
}

// CheckInEvery is how often the computer of Counts.CheckIns runs `blindpost expect`.
const CheckInEvery = 5 * time.Minute

// CheckInsCost is what one such computer adds to the bill of a month.
func CheckInsCost(c Counts, p Prices) (float64, error) {
	if c.CheckIns == nil {
		return 0, errors.New("failed to make a bill: the counts have no day of check-ins")
	}
	c.Household = *c.CheckIns
	with, err := newBill(c, p, 1, 0)
	if err != nil {
		return 0, err
	}
	c.Household = Use{}
	without, err := newBill(c, p, 1, 0)
	return with.Total - without.Total, err
}

func newBill(c Counts, p Prices, households int, appStarts float64) (Bill, error) {
	if households < 1 {
		return Bill{}, fmt.Errorf("failed to make a bill: %d households", households)
	}
	for _, u := range []Use{c.Idle, c.Household} {
		for name := range u.Functions {
			if memoryMB[name] == 0 {
				return Bill{}, fmt.Errorf("failed to make a bill: there is no function %q", name)
			}
		}
		for name := range u.Queues {
			if name != "ingress" {
				return Bill{}, fmt.Errorf("failed to make a bill: there is no queue %q", name)
			}
		}
	}
	w := &billBuilder{prices: p.Prices, counts: c, households: float64(households)}
	b := Bill{Households: households}
	b.Lines = append(w.relay(), w.web(appStarts)...)
	b.Total = Sum(b.Lines)
	b.Watching = []Line{
		w.line("CloudWatch alarms", "alarm", alarmMetrics),
		w.line("CloudWatch dashboard", "dashboard", dashboards),
		w.line("SQS, polling of jobs", "sqs_standard", pollsAMonth),
		w.line("CloudWatch metrics, at most", "metric", dashboardMetrics),
	}
	b.AccessLog = w.accessLog()
	b.Edge = w.edge()
	b.Front = w.front()
	if len(w.missing) > 0 {
		return Bill{}, fmt.Errorf("failed to make a bill: the price list lacks %v", w.missing)
	}
	return b, nil
}

type billBuilder struct {
	prices     map[string]Price
	counts     Counts
	households float64
	missing    []string
}

func (w *billBuilder) line(name, price string, units float64) Line {
	p, ok := w.prices[price]
	if !ok {
		w.missing = append(w.missing, price)
	}
	return Line{Name: name, Units: units, Unit: p.Unit, USD: p.of(units)}
}

// month returns a quantity's monthly total for all households.
func (w *billBuilder) month(of func(Use) float64) float64 {
	return daysAMonth * w.day(of)
}

func (w *billBuilder) day(of func(Use) float64) float64 {
	return of(w.counts.Idle) + w.households*of(w.counts.Household)
}

// queue is the traffic of a queue; polling is a line of its own.
func (w *billBuilder) queue(name string) float64 {
	return w.month(func(u Use) float64 { return u.Queues[name].Requests() })
}

func (w *billBuilder) relay() []Line {
	functions := func(of func(name string, f Function) float64) float64 {
		return w.month(func(u Use) float64 {
			sum := 0.0
			for _, name := range slices.Sorted(maps.Keys(u.Functions)) {
				sum += of(name, u.Functions[name])
			}
			return sum
		})
	}
	// Storage is billed by size, so it is not multiplied by the days.
	stored := w.day(func(u Use) float64 { return u.Table.Bytes }) / gigabyte
	functionLogs := w.month(func(u Use) float64 { return u.Logs.Functions }) / gigabyte
	return []Line{
		w.line("API Gateway, messages", "api_message", w.month(func(u Use) float64 { return u.API.In + u.API.Out })),
		w.line("API Gateway, connections", "api_minute", w.month(func(u Use) float64 { return u.API.Minutes })),
		w.line("Lambda, calls", "lambda_request", functions(func(_ string, f Function) float64 { return f.Calls })),
		w.line("Lambda, time", "lambda_gb_second", functions(func(name string, f Function) float64 {
			return f.Milliseconds / 1000 * memoryMB[name] / 1024
		})),
		w.line("DynamoDB, reads", "dynamo_read", w.month(func(u Use) float64 { return u.Table.ReadUnits })),
		w.line("DynamoDB, writes", "dynamo_write", w.month(func(u Use) float64 { return u.Table.WriteUnits })),
		w.line("DynamoDB, storage", "dynamo_storage", stored),
		w.line("DynamoDB, recovery", "dynamo_recovery", stored),
		w.line("SQS, polling", "sqs_fifo", pollsAMonth),
		w.line("SQS, frames and jobs", "sqs_fifo", w.queue("ingress")),
		w.line("SNS, requests", "sns_request", w.month(func(u Use) float64 { return u.Push.Requests + u.Push.Publishes })),
		w.line("SNS, pushes", "sns_push", w.month(func(u Use) float64 { return u.Push.Publishes })),
		w.line("CloudWatch, logs of functions", "log_lambda", functionLogs),
		w.line("CloudWatch, kept logs", "log_storage", functionLogs/daysAMonth*logDays),
		w.line("Data to the internet", "transfer_out", w.month(bytesOut)/gigabyte),
	}
}

func (w *billBuilder) accessLog() []Line {
	written := w.month(func(u Use) float64 { return u.Logs.Access }) / gigabyte
	return []Line{
		w.line("CloudWatch, access log", "log_other", written),
		w.line("CloudWatch, kept access log", "log_storage", written/daysAMonth*logDays),
	}
}

// edge is what CloudFront adds. What goes from AWS to CloudFront is free, so the bytes
// are paid there instead of at API Gateway.
func (w *billBuilder) edge() []Line {
	connects := w.month(func(u Use) float64 { return u.API.Connects })
	bytes := w.month(bytesOut) / gigabyte
	saved := w.line("Data to the internet, not from API Gateway", "transfer_out", bytes)
	saved.USD = -saved.USD
	return []Line{
		w.line("CloudFront, upgrades", "cloudfront_request", connects),
		w.line("CloudFront, function", "cloudfront_function", connects),
		w.line("CloudFront, data to the internet", "cloudfront_out", bytes),
		saved,
		w.line("Secrets Manager, secret", "secret", 1),
		w.line("Secrets Manager, reads", "secret_request", secretReads),
	}
}

// front prices the optional EC2 machine that accepts binary WebSocket frames, which API Gateway cannot
// carry. Its traffic bypasses API Gateway, but the bill does not deduct that.
func (w *billBuilder) front() []Line {
	return []Line{
		w.line("EC2, machine", "machine_nano", hoursAMonth),
		w.line("EC2, public address", "public_address", hoursAMonth),
		w.line("EC2, disk", "disk_gp3", frontDisk),
		w.line("Secrets Manager, secret", "secret", 1),
		w.line("Secrets Manager, reads", "secret_request", frontReaders*secretReads),
	}
}

func bytesOut(u Use) float64 { return u.API.BytesOut + u.API.Connects*upgradeBytes }
