package presence

import (
	"encoding/binary"
	"slices"
	"testing"
)

func TestArgumentsOnMacOSKeepTheirSpaces(t *testing.T) {
	const program = "/Users/Ada Byron/Library/Application Support/codex"
	raw := binary.NativeEndian.AppendUint32(nil, 4)
	raw = append(raw, program+"\x00\x00\x00"+program+"\x00exec\x00\x00fix it\x00HOME=/Users/Ada Byron\x00\x00\x00ptr_munge=\x00"...)
	args, environ := parseProcArgs(raw)
	if !slices.Equal(args, []string{program, "exec", "", "fix it"}) || !slices.Equal(environ, []string{"HOME=/Users/Ada Byron"}) {
		t.Errorf("the arguments are %q, and the environment is %q, want four arguments and HOME, with their spaces", args, environ)
	}
	if got := (Process{Args: args}).Program(); got != "codex" {
		t.Errorf("Program = %q, want codex", got)
	}
	for n := range raw {
		if args, _ := parseProcArgs(raw[:n]); args != nil && len(args) != 4 {
			t.Errorf("the first %d bytes have the arguments %q, want all four or none", n, args)
		}
	}
}
