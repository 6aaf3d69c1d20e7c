//go:build noaws

package cli

import (
	"errors"
)

var ErrNoAWS = errors.New("this program was built without AWS (-tags noaws): take one that was built without this tag")
