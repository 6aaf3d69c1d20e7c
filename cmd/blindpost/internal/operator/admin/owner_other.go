//go:build !unix

package admin

import "io/fs"

// ownerOf reports no owner on this system, where a new file inherits the access rights of its folder.
func ownerOf(fs.FileInfo) (uid, gid int, known bool) { return 0, 0, false }
