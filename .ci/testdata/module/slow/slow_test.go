// Package slow comes first on the command line, so plain go test prints nothing of the other packages while it runs.
package slow

import (
	"testing"

	"example.org/m/hang"
)

func TestQuick(t *testing.T) { t.Log("chatter") }

func TestFailing(t *testing.T) { hang.Forever(t) }

func TestVerbose(t *testing.T) { hang.Forever(t) }

func TestHealthy(t *testing.T) {
	t.Run("quotes a failure", func(t *testing.T) { t.Log("another program printed:\n--- FAIL: TestOther (0.00s)") })
	t.Log(t.Name(), "waits")
	hang.Forever(t)
}
