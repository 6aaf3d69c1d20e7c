package inbox

import (
	"context"
	"fmt"
	"strings"
)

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

// checkBridgeHasRoom is for the command of withAlarms that sets the alarm, so that no other comes in between.
func (s *Service) checkBridgeHasRoom(ctx context.Context, t AlarmTransport, name string) error {
	if _, exists := s.alarms.lookUp(name); exists || !isBridged(name) {
		return nil
	}
	// The known alarms may lack one whose confirmation was lost.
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
