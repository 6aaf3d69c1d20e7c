package cost

import "blindpost/internal/aws/stackspec"

// The parts of the stack's configuration that affect the bill. A test compares them with infra/.
const (
	// pollsAMonth is how many requests Lambda makes to poll a queue, even an empty one: five pollers,
	// each with a long poll of 20 seconds. Lambda may reduce that to two on a quiet standard queue.
	pollsAMonth = 650_000
	// alarmMetrics counts the metrics that the small set of alarms watches. Alarms and the
	// dashboard are off by default.
	alarmMetrics = 10
	dashboards   = 1
	// logDays is how long logs are kept.
	logDays = 14
)

// dashboardMetrics counts the metrics of messages and pushes. Each is charged only for the hours in which it has a value.
var dashboardMetrics = float64(len(stackspec.Metrics()))

// memoryMB is each function's memory.
var memoryMB = map[string]float64{"connect": 512, "message": 512, "disconnect": 128, "sweeper": 256}

const (
	daysAMonth  = 365.0 / 12
	hoursAMonth = 24 * daysAMonth
	gigabyte    = 1 << 30
	// secretReads is how often in a month functions/connect reads the secret that it shares with
	// CloudFront, at one read every five minutes.
	secretReads = 8760
	// frontReaders counts the readers of the secret of the binary front, the optional EC2 machine that
	// carries binary WebSocket frames: that machine and three functions.
	frontReaders = 4
	// frontDisk is the disk of its machine, in GB.
	frontDisk = 8
	// upgradeBytes is the size of the response to a WebSocket upgrade.
	upgradeBytes = 500
)
