package retryafter

import (
	"net/http"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		header string
		want   time.Duration
		ok     bool
	}{
		{"0", 0, true},
		{"120", 2 * time.Minute, true},
		{"4294967295", 4294967295 * time.Second, true},
		{"Tue, 01 Jan 2030 13:00:00 GMT", time.Hour, true},
		{"Tue, 01 Jan 2030 11:00:00 GMT", 0, true},
		{"", 0, false},
		{"-1", 0, false},
		{"1.5", 0, false},
		{"soon", 0, false},
		{"9223372037", 0, false}, // it would overflow a Duration
	} {
		if got, ok := Parse(http.Header{"Retry-After": {c.header}}, now); got != c.want || ok != c.ok {
			t.Errorf("Parse(%q) = %v, %t, want %v, %t", c.header, got, ok, c.want, c.ok)
		}
	}
}
