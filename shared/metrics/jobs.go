package metrics

import "time"

// JobRun counts an attempt to run a job. JobRun, JobPanic and JobDead make Metrics an
// observer of the local queue.
func (m *Metrics) JobRun(kind string, _ int, took time.Duration, failed bool) {
	result := "ok"
	if failed {
		result = "failed"
		m.errors.with("job").Inc()
	}
	m.jobs.with(kind, result).Inc()
	m.jobSeconds.with(kind).Observe(took.Seconds())
}

// JobPanic counts a job whose handler panicked.
func (m *Metrics) JobPanic(string) { m.panics.with("job").Inc() }

// JobDead counts a job that was put aside after its last attempt.
func (m *Metrics) JobDead(kind string) { m.deadJobs.with(kind).Inc() }
