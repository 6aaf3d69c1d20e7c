package ipc

import "blindpost/cmd/blindpost/internal/computer/daemon/statefile"

// SpawnedVariable is set for a process that a command has started. Any other runs in the foreground, where a person
// or a service manager has chosen its surroundings, and is never replaced.
const SpawnedVariable = "BLINDPOST_SPAWNED"

// HandOverCall says that the caller has reached the relay with these settings. If the process cannot, it sends an
// empty line, and ends if a Verdict then allows that.
type HandOverCall struct {
	CallHeader
	Settings statefile.Settings
}

func (*HandOverCall) Operation() Operation { return OpHandOver }

// HandedOver is the work of a process that its successor would not find by itself.
type HandedOver struct {
	// OutboxDir is as in [CallHeader].
	OutboxDir string
	// CheckIns wait for the relay, and their callers have left.
	CheckIns []*AlarmsCall
}

// Reachability says whether the background process gets an HTTP answer from its relay, even if that is a refusal.
type Reachability string

// The values of [Reachability]. The first is empty, so that a reply omits it.
const (
	RelayReached     Reachability = ""
	RelayBeingDialed Reachability = "dialing"
	RelayUnreachable Reachability = "unreachable"
)
