//go:build grow

package costrun

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	sk "blindpost/shared/client/skald"
	"blindpost/shared/proof/cost"
)

// model says what the busy hour takes, from the counts of one household's day. It knows nothing
// of the runs against which it is checked.
type model struct{ day cost.Use }

const (
	batch = 10
	// A poller receives a batch before the call, and deletes it afterwards.
	pollTime = 2 * sendTime
	// The sweeper looks at a connected household so often, and writes two items of one partition.
	lookEvery  = 30 * time.Minute
	lookWrites = 2
	publishes  = 300 // a second, of SNS
	// A check-in moves an entry of one partition: two writes in a transaction, which counts double.
	checkInWrites = 4
	// A sweep fires alarms for so long, and two sweeps are within the four minutes that an alarm may be late.
	fireTime     = 30 * time.Second
	timelySweeps = 2
	// alarmRequests fire an alarm: for each phone two reads, a transaction and a job, and three more to end it.
	alarmRequests = 4*phones + 3
)

// alarmsPerSweep is bounded by the processor of a sweeper with the default memory.
func alarmsPerSweep() float64 { return float64(fireTime / (alarmRequests * requestTime)) }

// atPeak turns a count of a household's day into a rate at the peak. Nearly all of a day happens
// while phones are open.
func atPeak(count float64) float64 {
	return count / (sessions * sessionTime.Seconds()) * openAt(peakAt)
}

// records is how many messages of the ingress queue a household has in a second at the peak.
// A message to a sleeping phone and the job of its push come before the peak.
func (m model) records() float64 { return atPeak(records(m.day) - 2*m.day.Push.Publishes) }

// records counts deliveries: a message that is put off comes twice.
func records(u cost.Use) float64 { return u.Queues["ingress"].Sends + u.Queues["ingress"].Postpones }

// warm is the mean time of a call without cold starts, in seconds.
func (m model) warm(function string) float64 {
	f := m.day.Functions[function]
	return (f.Milliseconds/1000 - f.Cold*initTime.Seconds()) / f.Calls
}

// call is how long functions/message takes for n records. They wait side by side, and share one
// processor.
func (m model) call(n int) float64 { return m.warm("message") + float64(n-1)*workTime.Seconds() }

// perPoller is how many records a poller handles in a second, with full batches.
func (m model) perPoller() float64 { return batch / (pollTime.Seconds() + m.call(batch)) }

// pollers is how many it takes so that records do not wait for one another.
func (m model) pollers(households int) int {
	return int(math.Ceil(float64(households) * m.records() * (pollTime.Seconds() + m.call(1))))
}

// limit is something that can bind.
type limit struct {
	name, raise string
	has, each   float64 // what there is, and what a household takes of it at the peak
}

func (l limit) households() float64 { return l.has / l.each }

// limits are sorted by what binds first.
func (m model) limits(a account) []limit {
	// Under load batches are full, which is the least that the functions can do with.
	calls := m.records() / batch
	busy := calls * m.call(batch)
	for name, f := range m.day.Functions {
		if name != "message" && f.Calls > 0 {
			calls += atPeak(f.Calls)
			busy += atPeak(f.Calls) * m.warm(name)
		}
	}
	routed := atPeak(m.day.API.In + 2*m.day.API.Connects)
	all := []limit{
		{"calls of `message` at a time", "`max-concurrency-message`, up to 1,000", float64(a.pollers), m.records() / m.perPoller()},
		{"functions at a time", "Lambda's quota, which is 1,000 in older accounts", float64(a.functions), max(busy, calls/callsPerProcess)},
		{"requests of the stage", "`throttle-rate`, up to 10,000", a.rate, routed},
		{"requests of API Gateway", "its quota", regionRequests, routed + atPeak(m.day.API.Out)},
		{"new connections", "API Gateway's quota", regionConnects, atPeak(m.day.API.Connects)},
		{"sends to the FIFO queue", "a large region has more", fifoSends, m.records()},
		{"read units of the table", "DynamoDB's quota", tableUnits, atPeak(m.day.Table.ReadUnits)},
		{"write units of the table", "DynamoDB's quota", tableUnits, atPeak(m.day.Table.WriteUnits)},
		{"pushes by SNS", "its quota, or push directly", publishes, atPeak(m.day.Push.Publishes)},
		{"writes of the partition `due`", "nothing", partitionWrites, lookWrites / lookEvery.Seconds()},
		{"alarms that are due together", "`memory-sweeper`", timelySweeps * alarmsPerSweep(), 1},
		{"writes of the partition `alarms`", "nothing", partitionWrites, checkInWrites / cost.CheckInEvery.Seconds()},
	}
	slices.SortStableFunc(all, func(a, b limit) int { return cmp.Compare(a.households(), b.households()) })
	return all
}

// waits is how long live messages take at the peak: records come by chance, and the poller that
// is free first takes up to a batch of those that wait.
func (m model) waits(households, pollers int) (took times) {
	random := rand.New(rand.NewPCG(1, 1)) // a calculation, which gives the same table each time
	rate := float64(households) * m.records()
	next := func() float64 { return random.ExpFloat64() / rate }
	free := make([]float64, pollers)
	for at := next(); len(took) < 100_000; {
		p := slices.Index(free, slices.Min(free))
		begin := max(free[p], at)
		var came []float64
		for ; at <= begin && len(came) < batch; at += next() {
			came = append(came, at)
		}
		free[p] = begin + pollTime.Seconds() + m.call(len(came))
		for _, c := range came {
			// The recipient waits neither for the sender's result nor for the deletion.
			took = append(took, seconds(free[p]-c)-postTime-sendTime)
		}
	}
	return took
}

// storm is the least time in which all peers are back. A peer that is refused waits longer than it
// would have to.
func (m model) storm(households int, a account) time.Duration {
	peers := float64(households) * (1 + phones*openAt(stormAt))
	const acks = phones * sessions * (1 + 2*both) // one for each backlog and each later stored message
	frames := (m.day.API.In - storedADay - liveADay - acks) / m.day.API.Connects
	return max(sk.DefaultBackoff.Delay(1, 0), seconds(max(
		peers/regionConnects-1,
		(peers*(1+frames)-a.burst)/a.rate,
		peers*m.warm("connect")/float64(a.functions),
		peers*(1+frames)/(float64(a.pollers)*m.perPoller()), // with the job that posts the challenge
	)))
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
