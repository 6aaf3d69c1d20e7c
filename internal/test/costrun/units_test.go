package costrun

import (
	"context"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/aws/cost"
	"blindpost/internal/test/util/shortform"
	sk "blindpost/shared/client/skald"
)

// The cost page's unit prices are differences between short runs, each with one kind of traffic more than another.
const (
	unitRun      = 2 * maxAge
	unitsInARun  = 100
	betweenUnits = time.Minute
)

// charge is what some traffic adds to the bill, and to the brake's count, in USD.
type charge struct{ bill, brake float64 }

// beyond returns what c adds to base, multiplied by factor.
func (c charge) beyond(base charge, factor float64) charge {
	return charge{bill: (c.bill - base.bill) * factor, brake: (c.brake - base.brake) * factor}
}

func TestUnitPrices(t *testing.T) {
	shortform.Skip(t)
	const thousand = 1000 / unitsInARun
	var (
		idle      = chargeOf(t, nil, arrivals{})
		connected = chargeOf(t, func(*household) {}, arrivals{})
		opened    = chargeOf(t, whileOpen(func(*household) {}), arrivals{visits: 1})
		live      = chargeOf(t, whileOpen(sendLive), arrivals{visits: 1, live: unitsInARun})
		stored    = chargeOf(t, whileOpen(sendStored), arrivals{visits: 1, stored: unitsInARun})
		visited   = chargeOf(t, repeated(glance), arrivals{visits: unitsInARun})
		woken     = chargeOf(t, repeated(wakeAndGlance), arrivals{visits: unitsInARun, stored: unitsInARun, pushes: unitsInARun})

		month   = connected.beyond(idle, daysAMonth*float64(24*time.Hour/unitRun))
		connect = visited.beyond(connected, thousand)
		pushed  = woken.beyond(visited, thousand)
	)
	for unit, want := range map[string]charge{
		"a computer that is connected for a month":                        month,
		"1,000 connects of a phone":                                       connect,
		"1,000 live messages":                                             live.beyond(opened, thousand),
		"1,000 stored messages to a connected peer":                       stored.beyond(opened, thousand),
		"1,000 stored messages to a phone that is away, with a push each": pushed,
	} {
		wantUnitPrice(t, unit, want)
	}

	// The page's example: 2,000 computers, each with 10 pushed messages and 5 connects of a phone a day.
	const computers = 2000
	bill := computers * (month.bill + daysAMonth*(10*pushed.bill+5*connect.bill)/1000)
	centsADay := 100 * computers * (month.brake/daysAMonth + (10*pushed.brake+5*connect.brake)/1000)
	example := regexp.MustCompile(`about (\d+) a month. The brake counts about (\d+) cents a day`).FindSubmatch(unitPricesPage(t))
	if example == nil || !isAbout(example[1], bill) || !isAbout(example[2], centsADay) {
		t.Errorf("the example in docs/relay/aws-cost.md must come to %.0f USD a month, and %.0f cents a day for the brake", bill, centsADay)
	}
}

func unitPricesPage(t *testing.T) []byte {
	page, err := os.ReadFile("../../../docs/relay/aws-cost.md")
	if err != nil {
		t.Fatal(err)
	}
	return page
}

func wantUnitPrice(t *testing.T, unit string, want charge) {
	t.Helper()
	row := regexp.MustCompile(regexp.QuoteMeta(unit) + ` \| ([0-9.]+) \| ([0-9.]+) \|`).FindSubmatch(unitPricesPage(t))
	if row == nil || !isAbout(row[1], want.bill) || !isAbout(row[2], want.brake) {
		t.Errorf("docs/relay/aws-cost.md must have the row %q", fmt.Sprintf("| %s | %.2g | %.2g |", unit, want.bill, want.brake))
	}
}

// isAbout allows for a figure that is rounded to two digits.
func isAbout(figure []byte, want float64) bool {
	got, err := strconv.ParseFloat(string(figure), 64)
	return err == nil && math.Abs(got-want) <= want/20
}

func sendLive(h *household)   { h.sendToPhone(h.phones[0], liveBytes, true) }
func sendStored(h *household) { h.sendToPhone(h.phones[0], storedBytes, false) }
func glance(h *household)     { keepOpen(h.phones[0], 5*time.Second) }

func wakeAndGlance(h *household) {
	sendStored(h)
	time.Sleep(5 * time.Second)
	glance(h)
}

func keepOpen(phone *sk.Client, length time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()
	_ = phone.Run(ctx) // chargeOf counts the connects
}

func repeated(do func(*household)) func(*household) {
	return func(h *household) {
		for range unitsInARun {
			next := time.Now().Add(betweenUnits)
			do(h)
			time.Sleep(time.Until(next))
		}
	}
}

func whileOpen(do func(*household)) func(*household) {
	return func(h *household) {
		go keepOpen(h.phones[0], (unitsInARun+2)*betweenUnits)
		time.Sleep(betweenUnits)
		repeated(do)(h)
	}
}

// arrivals is the work that a run must have done, so that a fault cannot pass for a low price.
type arrivals struct{ visits, stored, live, pushes int64 }

// chargeOf prices unitRun of a stack with one household, or with none if traffic is nil.
func chargeOf(t *testing.T, traffic func(*household), want arrivals) (c charge) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, maxAge, nil)
		var h *household
		if traffic != nil {
			h = s.newHousehold(0, nil)
		}
		time.Sleep(time.Until(time.Now().Truncate(time.Hour).Add(time.Hour + scheduleOffset)))
		end := time.Now().Add(unitRun)
		before := s.read()
		if h != nil {
			traffic(h)
		}
		time.Sleep(time.Until(end))
		use := s.read().since(before)
		use.Table.Bytes = 0 // storage is billed by the month, and not by the run
		c = charge{bill: priceOf(t, use), brake: brakeCount(use, 0)}
		if h != nil {
			checkArrivals(t, h, use, want)
			h.end()
			time.Sleep(time.Minute) // let the disconnect be handled
		}
	})
	return c
}

func checkArrivals(t *testing.T, h *household, use cost.Use, want arrivals) {
	const reconnects = int64(unitRun / maxAge) // of the computer
	got := arrivals{visits: int64(use.API.Connects) - reconnects, stored: h.stored.Load(), live: h.live.Load(), pushes: int64(use.Push.Publishes)}
	if got != want {
		t.Errorf("the run has had %+v, want %+v", got, want)
	}
}
