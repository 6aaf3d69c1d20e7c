//go:build aws

package singlefault

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/inprocess"
)

// scenario sets up its peers, calls begin on the injector, and then acts and checks the results.
type scenario struct {
	name string
	run  func(*cloud)
	// plain makes the Skald peers go without acknowledged delivery.
	plain bool
	// sustained replaces the faults of each point by an outage that begins there.
	sustained bool
}

func (s scenario) faultsAt(p point) []fault {
	if s.sustained {
		return []fault{beginsOutage}
	}
	return p.faults()
}

var scenarios = []scenario{
	{name: "pairing", run: pairing},
	{name: "sleeping-phone", run: sleepingPhone},
	{name: "sleeping-phone-plain", run: sleepingPhone, plain: true},
	{name: "vanished-phone", run: vanishedPhone},
	{name: "vanished-phone-plain", run: vanishedPhone, plain: true},
	{name: "lost-disconnect", run: lostDisconnect},
	{name: "lost-disconnect-plain", run: lostDisconnect, plain: true},
	{name: "stalled-backlog", run: stalledBacklog},
	{name: "web-push-stall", run: webPushStall},
	{name: "web-push-outage", run: webPushOutage},
	{name: "reconnecting", run: reconnecting},
	{name: "revocation", run: revocation},
	{name: "revocation-online", run: revocationOnline},
	{name: "alarm", run: alarm},
	{name: "will-fires", run: willFires},
	{name: "will-ends", run: willEnds},
	{name: "will-and-reconnect", run: willAndReconnect},
	{name: "agentknock-exchange", run: agentknockExchange},
	{name: "agentknock-request-after-one-dial", run: requestAfterOneDial},
	{name: "agentknock-request-before-one-dial", run: requestBeforeOneDial},
	{name: "agentknock-deletion", run: agentknockDeletion},
	{name: "aelos-command", run: aelosCommand},
}

// warm lets Lambda reuse the process that ran last, as it mostly does.
const warm = 6 * time.Minute

func TestDefaultStack(t *testing.T) { testStack(t, inprocess.Options{IdleLife: warm}) }

func TestOtherStacks(t *testing.T) {
	t.Run("changing-processes", func(t *testing.T) { testStack(t, inprocess.Options{}) })
	t.Run("jobs-queue-and-frame-function", func(t *testing.T) {
		testStack(t, inprocess.Options{IdleLife: warm, JobsQueue: true, FrameFunction: true})
	})
}

func testStack(t *testing.T, o inprocess.Options) { testScenarios(t, o, scenarios) }

func testScenarios(t *testing.T, o inprocess.Options, scenarios []scenario) {
	var runs atomic.Int64
	t.Cleanup(func() { t.Logf("%d runs had their fault", runs.Load()) })
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			runs.Add(int64(testScenario(t, o, s)))
		})
	}
}

// testScenario returns the number of runs that have reached their fault.
func testScenario(t *testing.T, o inprocess.Options, s scenario) (reached int) {
	points := run(t, o, s, injection{})
	if len(points) == 0 {
		t.Fatal("the scenario made no call after begin")
	}
	if s.plain { // docs/relay/guarantees.md: such peers lose any frame that API Gateway refuses
		points = slices.DeleteFunc(points, func(p point) bool { return queuesFrame(o, p) })
	}
	missed := 0
	for _, p := range points {
		for _, f := range s.faultsAt(p) {
			i := injection{p, f}
			t.Run(i.String(), func(t *testing.T) {
				if reaches(t, o, s, i) {
					reached++
				} else {
					missed++
				}
			})
		}
	}
	t.Logf("%d points; %d runs reached their fault, and %d did not", len(points), reached, missed)
	if missed > reached/10 {
		t.Error("the scenario varies too much between runs")
	}
	return reached
}

func queuesFrame(o inprocess.Options, p point) bool {
	if o.FrameFunction {
		return p.kind == "disconnect-by-default" || p.kind == "disconnect-SendMessage"
	}
	return p.kind == gatewayCall
}

// reaches runs a scenario until it has had its fault. A race between handlers can save a call, so that takes a few tries.
func reaches(t *testing.T, o inprocess.Options, s scenario, i injection) bool {
	for range 4 {
		if slices.Contains(run(t, o, s, i), i.at) {
			return true
		}
	}
	return false
}

func run(t *testing.T, o inprocess.Options, s scenario, i injection) (passed []point) {
	synctest.Test(t, func(t *testing.T) {
		c := startCloud(t, o, i)
		c.plain = s.plain
		if s.sustained {
			c.expectOutage()
		}
		s.run(c)
		passed = c.faults.end()
		c.checkAfterRetries()
	})
	return passed
}
