package port

import (
	"net"
	"strings"
	"testing"
)

func TestCheckFree(t *testing.T) {
	address := Reserve(t)
	if err := CheckFree(address); err != nil {
		t.Errorf("CheckFree of a free address = %v, want nil", err)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("Listen after CheckFree = %v, want nil", err)
	}
	defer l.Close()
	if err := CheckFree(address); err == nil || !strings.Contains(err.Error(), address+" must be free") {
		t.Errorf("CheckFree of a taken address = %v, want an error that names it", err)
	}
}

// A reserved port can be listened on repeatedly, by one listener at a time, and is not reserved twice.
func TestReserve(t *testing.T) {
	address := Reserve(t)
	for range 3 {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		if second, err := net.Listen("tcp", address); err == nil {
			second.Close()
			t.Error("a second Listen on the port succeeded, want an error")
		}
		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		served, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		// Close the server's side first, so that its port is in TIME_WAIT for the next round.
		served.Close()
		c.Close()
		l.Close()
	}
	seen := map[string]bool{}
	for range 200 {
		if other := Reserve(t); other == address || seen[other] {
			t.Fatalf("%s is reserved twice", other)
		} else {
			seen[other] = true
		}
	}
}
