// Package cost is `blindpost cost`, which prints the monthly price of the AWS deployment. Prices are given for a number
// of households. A household is the computer and phones whose simulated day internal/aws/cost describes.
package cost

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/internal/aws/cost"
	"blindpost/internal/util/textfile"
)

// costSettings are the flags of `blindpost cost`.
type costSettings struct {
	json       bool
	counts     string // file, "" for the counts in this binary
	households []int
}

const costAbout = `Estimates the relay's monthly cost on AWS, from the usage in a simulated day and AWS's
price list. It needs neither a network nor an AWS account.`

// maxHouseholds bounds the numbers for which a bill is computed.
const maxHouseholds = 1_000_000_000

// parseCost reads the flags. For --help it prints them to out and returns
// flag.ErrHelp.
func parseCost(args []string, out io.Writer) (costSettings, error) {
	s := costSettings{households: []int{1, 1000, 1_000_000}}
	var list cli.ListValue
	f := s.flags(&list)
	if err := cli.ParseFlags(f, args, out, costAbout); err != nil {
		return s, err
	}
	if len(list) > 0 {
		s.households = nil
	}
	for _, text := range list {
		n, err := strconv.Atoi(strings.TrimSpace(text))
		if err != nil || n < 1 || n > maxHouseholds {
			return s, fmt.Errorf("--households: %q must be a number from 1 to %d", text, maxHouseholds)
		}
		s.households = append(s.households, n)
	}
	return s, nil
}

// Run prints a bill.
func Run(_ context.Context, e cli.Env, args []string) int {
	s, err := parseCost(args, e.Stdout)
	if err != nil {
		return cli.UsageStatus(e, "cost", err)
	}
	if err := printCost(e.Stdout, s); err != nil {
		return cli.Fail(e, "cost", err)
	}
	return 0
}

func printCost(w io.Writer, s costSettings) error {
	counts, err := cost.Embedded()
	if s.counts != "" {
		var data []byte
		if data, err = textfile.Read(s.counts, textfile.MaxJSON); err == nil {
			counts, err = cost.ParseCounts(data)
		}
	}
	if err != nil {
		return err
	}
	prices, err := cost.ListPrices()
	if err != nil {
		return err
	}
	var bills []cost.Bill
	prompts := map[string]float64{}
	for _, n := range s.households {
		b, err := cost.NewBill(counts, prices, n)
		if err != nil {
			return err
		}
		bills = append(bills, b.WithBrake(counts))
		if counts.Prompts != nil {
			if b, err = cost.NewPromptsBill(counts, prices, n); err != nil {
				return err
			}
			prompts[strconv.Itoa(n)] = b.WithBrake(counts).Total
		}
	}
	other := otherUses{prompts: prompts}
	if counts.CheckIns != nil {
		if other.checkIns, err = cost.CheckInsCost(counts, prices); err != nil {
			return err
		}
	}
	if s.json {
		return printCostJSON(w, counts, prices, bills, other)
	}
	return printCostTable(w, counts, prices, bills, other)
}

// otherUses holds the monthly prices, in USD, of two other usage patterns: see Prompts and CheckIns in costObject. They
// are empty for a counts file from an earlier release.
type otherUses struct {
	prompts  map[string]float64
	checkIns float64
}

// costObject is what --json prints.
type costObject struct {
	// Monthly are the totals by number of households, without Watching.
	Monthly map[string]float64 `json:"monthly_usd"`
	// Prompts are those totals for households that answer prompts instead.
	Prompts map[string]float64 `json:"prompts_monthly_usd,omitempty"`
	// CheckIns is what a computer adds that checks in every five minutes.
	CheckIns float64 `json:"check_ins_monthly_usd,omitempty"`
	// Watching is what alarms and dashboard cost, for any number of households.
	Watching float64 `json:"alarms_and_dashboard_usd"`
	// Front is what the binary front costs, for any number of households.
	Front   float64     `json:"binary_front_usd"`
	Counted string      `json:"counts_date"`
	Prices  string      `json:"prices_date"`
	Region  string      `json:"region"`
	Bills   []cost.Bill `json:"bills"`
}

func printCostJSON(w io.Writer, c cost.Counts, p cost.Prices, bills []cost.Bill, other otherUses) error {
	o := costObject{Monthly: map[string]float64{}, Prompts: other.prompts, CheckIns: other.checkIns, Counted: c.Date, Prices: p.Date, Region: p.Region, Bills: bills}
	for _, b := range bills {
		o.Monthly[strconv.Itoa(b.Households)] = b.Total
		o.Watching = cost.Sum(b.Watching)
		o.Front = cost.Sum(b.Front)
	}
	if err := escape.PrintJSON(w, o); err != nil {
		return fmt.Errorf("failed to print the bill: %w", err)
	}
	return nil
}

func (s *costSettings) flags(households *cli.ListValue) *flag.FlagSet {
	f := cli.NewFlags("cost")
	f.BoolVar(&s.json, "json", false, "print one JSON object instead of a table")
	f.StringVar(&s.counts, "counts", "", "`file` with usage counts, as written by `make cost` (default: the counts built into this binary)")
	f.Var(households, "households", "`numbers` of households, separated by commas (default 1,1000,1000000)")
	return f
}

// Flags are the flags of `blindpost cost`.
func Flags() *flag.FlagSet { return new(costSettings).flags(new(cli.ListValue)) }
