package rig

import (
	"testing"

	"blindpost/functions/historyrig"
	"blindpost/shared/proof/history"
)

// Cloud starts the deployed functions in the bubble of t. The rig is functions/internal/cloudhistory.
func Cloud(t *testing.T, p history.Plan, plant Plant) history.Relay {
	return historyrig.Start(t, p, plant)
}
