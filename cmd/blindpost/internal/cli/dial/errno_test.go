package dial

import (
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestARefusalOnWindowsIsRecognised(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: os.NewSyscallError("connectex", syscall.Errno(10061))}
	if !Is(refused, syscall.ECONNREFUSED) || Is(refused, syscall.ECONNRESET) {
		t.Error("WSAECONNREFUSED is not taken for ECONNREFUSED alone")
	}
	if got := Explain(refused); !strings.Contains(got, "nothing is listening") {
		t.Errorf("Explain(connection refused) = %q, want it to say that nothing is listening", got)
	}
}
