package inbox

import (
	"context"
	"fmt"
	"strings"
)

// The bridge (`blindpost bridge`) lets other programs set alarms through this computer. Its alarms have separate names
// and their own limit, so that they can neither replace nor crowd out the user's.

// MaxBridged is how many alarms the bridge may have. It is half of what a relay keeps for a computer.
const MaxBridged = 25

// bridgedSuffix ends the names of the bridge's alarms. Every release trims the name that a user gives, so the final
// space keeps the two kinds apart, whatever a user has called an alarm.
const bridgedSuffix = " (bridge) "

// ErrBridgeFull refuses a new alarm of the bridge.
var ErrBridgeFull = fmt.Errorf("the bridge may have at most %d alarms", MaxBridged)

// BridgedName returns the name of an alarm of the bridge.
func BridgedName(name string) string { return name + bridgedSuffix }

// CutBridged is the reverse of [BridgedName]. It takes the name as it is shown, without the final space.
func CutBridged(shown string) (name string, ok bool) {
	return strings.CutSuffix(shown+" ", bridgedSuffix)
}

func isBridged(name string) bool { return strings.HasSuffix(name, bridgedSuffix) }

// checkBridgeHasRoom returns ErrBridgeFull if name would be one bridge alarm too many. It must run in the same
// runAlarmCommand that sets the alarm, so that no other alarm is added in between.
func (s *Service) checkBridgeHasRoom(ctx context.Context, t AlarmTransport, name string) error {
	if _, exists := s.alarms.lookUp(name); exists || !isBridged(name) {
		return nil
	}
	// The cache may lack an alarm whose confirmation was lost.
	all, err := s.listAlarms(ctx, t)
	if err != nil {
		return err
	}
	others := 0
	for _, a := range all {
		if isBridged(a.Name) && a.Name != name {
			others++
		}
	}
	if others >= MaxBridged {
		return ErrBridgeFull
	}
	return nil
}
