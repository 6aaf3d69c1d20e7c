package serve

import (
	"testing"

	"blindpost/internal/harness"
)

func TestMain(m *testing.M) {
	harness.UnsetVariables()
	m.Run()
}
