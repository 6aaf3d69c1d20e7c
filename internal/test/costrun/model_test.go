//go:build grow

package costrun

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"blindpost/internal/aws/cost"
	sk "blindpost/shared/client/skald"
)

// model predicts the load of the busy hour from the usage of one household (a computer and its phones) in a day. It is
// independent of the simulated runs that check it. A record is an SQS message, a poller is one concurrent consumer of a
// queue, and a look is the sweeper's periodic check of a household.
type model struct{ day cost.Use }

const (
	batch = 10
	// A poller receives a batch before the call, and deletes it afterwards.
	pollTime = 2 * sendTime
	// The sweeper looks at a connected household so often, and writes two items of one partition.
	lookEvery  = 30 * time.Minute
	lookWrites = 2
	// A look takes so long and makes so many requests. A sweep makes sweepAtOnce looks at a time, for sweepTime.
	lookTime     = 66 * time.Millisecond
	lookRequests = 10
	sweepAtOnce  = 16
	sweepTime    = 50 * time.Second
	// mostPollers is Lambda's highest maximum concurrency of an event source.
	mostPollers = 1000
	// mostFIFOSends is SQS's quota in us-east-1, us-west-2 and eu-west-1.
	mostFIFOSends = 70_000
	publishes     = 300 // a second, of SNS
	// A check-in moves an entry of one partition: two writes in a transaction, which counts double.
	checkInWrites = 4
	// A sweep fires alarms for so long, and two sweeps are within the four minutes that an alarm may be late.
	fireTime     = 30 * time.Second
	timelySweeps = 2
	// alarmRequests fire an alarm: for each phone two reads, a transaction and a job, and three more to end it.
	alarmRequests = 4*phones + 3
)

// requestsIn is how many requests the processor of a sweeper with so much memory makes in a time.
func requestsIn(d time.Duration, memory int) float64 {
	return float64(d / scaled(requestTime, min(memory, wholeMemory)))
}

func alarmsPerSweep(memory int) float64 { return requestsIn(fireTime, memory) / alarmRequests }

// sweptHouseholds is how many connected households the sweeper can look at as often as it should.
func sweptHouseholds(memory int) float64 {
	looks := min(requestsIn(sweepTime, memory)/lookRequests, float64(sweepAtOnce*sweepTime/lookTime))
	return looks * float64(lookEvery/sweepEvery)
}

// atPeak turns a count of a household's day into a rate at the peak. Nearly all of a day happens
// while phones are open.
func atPeak(count float64) float64 {
	return count / (sessions * sessionTime.Seconds()) * openAt(peakAt)
}

// records is how many messages of the ingress queue a household has in a second at the peak.
// A message to a sleeping phone and the job of its push come before the peak.
func (m model) records() float64 {
	if m.jobs() > 0 {
		return atPeak(records(m.day) - m.day.Push.Publishes)
	}
	return atPeak(records(m.day) - 2*m.day.Push.Publishes)
}

// jobs is the same for the queue of jobs. It is 0 without that queue.
func (m model) jobs() float64 { return atPeak(m.day.Queues["jobs"].Sends) }

// perJobPoller is how many jobs a poller runs in a second. A full batch lasts as long as its slowest job, which is a push
// that has to look up its endpoint.
func (m model) perJobPoller() float64 {
	return batch / (m.warm("sweeper") + (pollTime + pushTime + (batch-1)*workTime).Seconds())
}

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

// limit is a quota or setting that can become the bottleneck.
type limit struct {
	name, raise string
	has, each   float64 // the capacity, and one household's use of it at the peak
	most        float64 // what has can be raised to; 0 if no bound is known
	ofAlarms    bool
}

func (l limit) households() float64 { return l.has / l.each }

// limits are those of a stack with jobs-queue, sorted by what binds first.
func (m model) limits(a account, sweeperMemory int) []limit {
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
		{name: "calls of `message` at a time", raise: "`max-concurrency-message`", has: float64(a.pollers), each: m.records() / m.perPoller(), most: mostPollers},
		{name: "calls of `sweeper` at a time", raise: "`max-concurrency-sweeper`", has: float64(a.jobPollers), each: m.jobs() / m.perJobPoller(), most: mostPollers},
		{name: "functions at a time", raise: "Lambda's quota", has: float64(a.functions), each: max(busy, calls/callsPerProcess)},
		{name: "requests of the stage", raise: "`throttle-rate`", has: a.rate, each: routed},
		{name: "requests of API Gateway", raise: "its quota", has: regionRequests, each: routed + atPeak(m.day.API.Out)},
		{name: "new connections", raise: "API Gateway's quota", has: regionConnects, each: atPeak(m.day.API.Connects)},
		{name: "sends to the FIFO queue", raise: "choose a large region", has: fifoSends, each: m.records(), most: mostFIFOSends},
		{name: "read units of the table", raise: "DynamoDB's quota", has: tableUnits, each: atPeak(m.day.Table.ReadUnits)},
		{name: "write units of the table", raise: "DynamoDB's quota", has: tableUnits, each: atPeak(m.day.Table.WriteUnits)},
		{name: "pushes by SNS", raise: "its quota, or push directly", has: publishes, each: atPeak(m.day.Push.Publishes)},
		{name: "households that the sweeper checks", raise: "`memory-sweeper`", has: sweptHouseholds(sweeperMemory), each: 1, most: sweptHouseholds(wholeMemory)},
		{name: "writes of the partition `due`", raise: "nothing", has: partitionWrites, each: lookWrites / lookEvery.Seconds(), most: partitionWrites},
		{
			name: "alarms that are due together", raise: "`memory-sweeper`", ofAlarms: true,
			has: timelySweeps * alarmsPerSweep(sweeperMemory), each: 1,
		},
		{
			name: "writes of the partition `alarms`", raise: "nothing", ofAlarms: true,
			has: partitionWrites, each: checkInWrites / cost.CheckInEvery.Seconds(), most: partitionWrites,
		},
	}
	slices.SortStableFunc(all, func(a, b limit) int { return cmp.Compare(a.households(), b.households()) })
	return all
}

// waits samples the latency of live messages at the peak with a queueing model. Records arrive as a Poisson process, and
// the first free poller takes up to a batch of them.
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

// storm returns a lower bound for the time that all peers need to reconnect after losing their connections at once. It
// is set by the tightest of four limits: new connections, the stage's throttle, Lambda's concurrency and the pollers.
func (m model) storm(households int, a account) time.Duration {
	peers := float64(households) * (1 + phones*openAt(stormAt))
	const acks = phones * sessions * (1 + 2*storedEachWay) // one for each backlog and each later stored message
	frames := (m.day.API.In - storedADay - liveADay - acks) / m.day.API.Connects
	return max(sk.DefaultBackoff.Delay(1, 0), seconds(max(
		peers/regionConnects-1,
		(peers*(1+frames)-a.burst)/a.rate,
		peers*m.warm("connect")/float64(a.functions),
		peers*(1+frames)/(float64(a.pollers)*m.perPoller()), // with the job that posts the challenge
	)))
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
