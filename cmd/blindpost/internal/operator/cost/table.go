package cost

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/aws/cost"
)

// printCostTable prints a column for each bill.
func printCostTable(w io.Writer, c cost.Counts, p cost.Prices, bills []cost.Bill, other otherUses) error {
	var b strings.Builder
	for _, bill := range bills {
		fmt.Fprintln(&b, totalLine(bill))
	}
	fmt.Fprintf(&b, "\nThese are AWS's list prices of %s for %s, in US dollars, without any free tier,\n"+
		"taxes or discounts. Usage was counted on %s, in a simulated day on which each household has\n", p.Date, p.Region, c.Date)
	for _, line := range c.Day {
		fmt.Fprintf(&b, "  - %s\n", line)
	}
	fmt.Fprint(&b, "and assuming that\n")
	for _, line := range slices.Concat(c.Assumed, cost.Estimated()) {
		fmt.Fprintf(&b, "  - %s\n", line)
	}
	fmt.Fprintln(&b)
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	row := func(name string, of func(cost.Bill) string) {
		fmt.Fprintf(t, "%-30s\t", name) // the writer aligns to the right
		for _, bill := range bills {
			fmt.Fprint(t, of(bill), "\t")
		}
		fmt.Fprintln(t)
	}
	lines := func(of func(cost.Bill) []cost.Line) {
		for i, l := range of(bills[0]) {
			row(l.Name, func(bill cost.Bill) string { return dollars(of(bill)[i].USD) })
		}
	}
	row("households", func(bill cost.Bill) string { return terminal.Commas(float64(bill.Households)) })
	lines(func(bill cost.Bill) []cost.Line { return bill.Lines })
	row("total", func(bill cost.Bill) string { return dollars(bill.Total) })
	row("per household", func(bill cost.Bill) string { return dollars(bill.Each()) })
	if len(other.prompts) > 0 {
		row("", func(cost.Bill) string { return "" })
		row(fmt.Sprintf("or each with %d prompts a day", cost.PromptsADay), func(bill cost.Bill) string {
			return dollars(other.prompts[strconv.Itoa(bill.Households)] / float64(bill.Households))
		})
	}
	if other.checkIns != 0 {
		row(fmt.Sprintf("a check-in every %.0f minutes adds", cost.CheckInEvery.Minutes()), func(cost.Bill) string { return dollars(other.checkIns) })
	}
	row("", func(cost.Bill) string { return "" })
	row("optional:", func(cost.Bill) string { return "" })
	lines(func(bill cost.Bill) []cost.Line { return bill.Watching })
	row("access log (access-log)", func(bill cost.Bill) string { return dollars(cost.Sum(bill.AccessLog)) })
	row("CloudFront in front (edge)", func(bill cost.Bill) string { return dollars(cost.Sum(bill.Edge)) })
	row("binary front (binary-front)", func(bill cost.Bill) string { return dollars(cost.Sum(bill.Front)) })
	if err := t.Flush(); err != nil {
		return fmt.Errorf("failed to print the bill: %w", err)
	}
	if _, err := io.WriteString(w, trimRight(b.String())); err != nil {
		return fmt.Errorf("failed to print the bill: %w", err)
	}
	return nil
}

func totalLine(bill cost.Bill) string {
	total := fmt.Sprintf("%.2f", bill.Total)
	if bill.Total >= 100 {
		total = terminal.Commas(bill.Total)
	}
	if bill.Households == 1 {
		return fmt.Sprintf("$%s a month for 1 household", total)
	}
	return fmt.Sprintf("$%s a month for %s households", total, terminal.Commas(float64(bill.Households)))
}

// trimRight removes trailing spaces from each line.
func trimRight(text string) string {
	lines := strings.Split(text, "\n")
	for i, l := range lines {
		lines[i] = strings.TrimRight(l, " ")
	}
	return strings.Join(lines, "\n")
}

// dollars prints an amount with as many digits as are useful.
func dollars(v float64) string {
	switch {
	case v >= 100:
		return terminal.Commas(v)
	case v >= 10:
		return strconv.FormatFloat(v, 'f', 2, 64)
	default:
		return strconv.FormatFloat(v, 'f', 4, 64)
	}
}
