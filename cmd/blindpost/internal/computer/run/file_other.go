//go:build !linux && !darwin && !windows

package run

import (
	"errors"
	"os"
)

// On systems for which no release is built, the job gets its file, and the report says that it could not be read.

func pathOf(*os.File) (string, error) { return "", errors.ErrUnsupported }

func hasPath(*os.File) bool { return false }

func spaceOf(*os.File) space { return space{} }
