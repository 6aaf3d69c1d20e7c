//go:build !unix

package cli

func owner(string) (uid int, known bool) { return 0, false }
