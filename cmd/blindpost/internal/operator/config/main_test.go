package config

import (
	"testing"

	"blindpost/internal/test/harness"
)

func TestMain(m *testing.M) {
	harness.UnsetVariables()
	m.Run()
}
