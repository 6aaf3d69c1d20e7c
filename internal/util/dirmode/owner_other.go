//go:build !unix

package dirmode

import "io/fs"

func ownedBy(fs.FileInfo, int) bool { return false }
