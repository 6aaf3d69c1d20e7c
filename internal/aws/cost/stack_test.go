package cost

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/stackspec"
	"blindpost/shared/settings"
)

// The bill's assumptions must match the stack.
func TestStackIsAsItIsBuilt(t *testing.T) {
	numbers := func(file, pattern string) []float64 {
		t.Helper()
		text, err := os.ReadFile("../../../infra/relaystack/" + file)
		if err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(pattern).FindSubmatch(text)
		if m == nil {
			t.Fatalf("infra/relaystack/%s has nothing that looks like %s", file, pattern)
		}
		var out []float64
		for _, s := range m[1:] {
			n, err := strconv.ParseFloat(string(s), 64)
			if err != nil {
				t.Fatal(err)
			}
			out = append(out, n)
		}
		return out
	}
	defaults := settings.Defaults()
	for name, mb := range memoryMB {
		if got := settings.Memory[name].Of(defaults); float64(got) != mb {
			t.Errorf("functions/%s has %v MB, not %v", name, got, mb)
		}
	}
	if got := settings.Alarms.Help; settings.Alarms.Of(defaults) != "none" || !strings.Contains(got, fmt.Sprintf(" %d metrics", alarmMetrics)) {
		t.Errorf("want alarms off by default, and help that names %v metrics; the help is: %s", alarmMetrics, got)
	}
	if got := settings.LogRetention.Of(defaults); got != strconv.Itoa(logDays) {
		t.Errorf("logs are kept for %v days, not %v", got, logDays)
	}
	if stackspec.ScheduleEvery != time.Minute {
		t.Errorf("the schedule runs every %v, and the bill assumes every minute", stackspec.ScheduleEvery)
	}
	if !settings.PointInTimeRecovery.Of(defaults) {
		t.Error("point-in-time-recovery is off by default, but the bill assumes that it is on")
	}
	if n := numbers("machine.go", `binaryDisk = (\d+)\n`); n[0] != frontDisk || settings.BinaryMachine.Of(defaults) != "t4g.nano" {
		t.Errorf("the binary front is a %s with %v GB, and the bill says otherwise", settings.BinaryMachine.Of(defaults), n[0])
	}
	if settings.Dashboard.Of(defaults) || settings.JobsQueue.Of(defaults) || settings.AccessLog.Of(defaults) {
		t.Error("the dashboard, the queue of jobs or the access log is on by default, and the bill calls it optional")
	}
}

// CloudWatch charges for each metric. A test in shared/lambda/emf checks that stackspec.Metrics has them all.
func TestTheCostPageCountsEachMetric(t *testing.T) {
	page, err := os.ReadFile("../../../docs/relay/aws-cost.md")
	if err != nil {
		t.Fatal(err)
	}
	const usdPerMetric = 0.30
	want := fmt.Sprintf("at most %.2f for its %v metrics", dashboardMetrics*usdPerMetric, dashboardMetrics)
	if !strings.Contains(string(page), want) {
		t.Errorf("the dashboard's row in docs/relay/aws-cost.md must say %q", want)
	}
	if want := fmt.Sprintf("up to $%.2f each", usdPerMetric); !strings.Contains(settings.Dashboard.Help, want) {
		t.Errorf("the help of the setting dashboard is %q, want it to say %q", settings.Dashboard.Help, want)
	}
}
