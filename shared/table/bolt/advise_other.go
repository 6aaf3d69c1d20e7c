//go:build !linux

package bolt

import "os"

func readAhead(*os.File, int64) {}

// Release takes the pages of the file out of the resident set, on Linux only.
func (t *Table) Release() {}
