//go:build !unix

package chaos

import (
	"errors"
	"testing"

	"blindpost/internal/test/rig"
)

func pause(*rig.Process) error { return errors.ErrUnsupported }

func resume(*rig.Process) error { return errors.ErrUnsupported }

// needFiles does nothing, because there is no limit to query on this system.
func needFiles(*testing.T, int) {}
