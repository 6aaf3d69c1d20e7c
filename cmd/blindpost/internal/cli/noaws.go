//go:build noaws

package cli

import (
	"errors"
)

// ErrNoAWS is what a command answers when it is asked for something on AWS.
var ErrNoAWS = errors.New("this program was built without AWS (-tags noaws): use a build without that tag")

// HasAWS says whether this program was built with the AWS SDK.
const HasAWS = false
