package limit

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"blindpost/shared/relay/core"
)

// An item is accounted to its group, to its device, or to the owner of its mailbox.
func TestOwnerOf(t *testing.T) {
	const ns, device = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef", "01KJME0000DEV1CE0000000000"
	for partition, want := range map[string]string{
		"g/skald/" + ns:                             ns[:maxOwner],
		"l/01K.7" + MailboxIDSuffix("skald/"+ns):    ns[:maxOwner],
		"g/agentknock/" + device:                    device,
		"ak/" + device + "/01K2.9":                  device,
		"l/01K.7" + MailboxIDSuffix("agentknock/x"): "x",
		"l/" + "01K.7 of an older relay":            "01K.7 of an older relay",
		"aka/0123456789abcdef":                      "0123456789abcdef",
		"due":                                       "",
	} {
		if got := ownerOf(partition); got != want {
			t.Errorf("the owner of %q is %q, want %q", partition, got, want)
		}
	}
}

// A Space forgets a group or an address once it holds no bytes.
func TestSpaceForgets(t *testing.T) {
	s := NewSpace(slog.New(slog.DiscardHandler))
	s.Measure(func() (int64, int64) { return 0, 1000 })
	r := &Storage{space: s}
	for i := range 100 {
		group := fmt.Sprint("skald/", i)
		s.Account(core.GroupPrefix+group, 10)
		r.Created(group, netip.AddrFrom4([4]byte{203, 0, 113, byte(i % 7)}))
		s.Account(core.GroupPrefix+group, 5)
	}
	if n := s.from[addressOf(netip.MustParseAddr("203.0.113.6"))]; len(s.from) != 7 || n.bytes != 14*15 || n.groups != 14 {
		t.Errorf("%d addresses, one of them %v, want 7, and 14 groups of 15 bytes", len(s.from), n)
	}
	if !r.AllowNew(netip.MustParseAddr("203.0.113.6")) || s.from[addressOf(netip.MustParseAddr("203.0.113.6"))].bytes >= 1000/share {
		t.Error("an address with a fifth of the room is refused")
	}
	s.Account(core.GroupPrefix+"skald/6", 100)
	if r.AllowNew(netip.MustParseAddr("203.0.113.6")) {
		t.Error("an address with more than a quarter of the room begins another group")
	}
	if !r.AllowNew(netip.MustParseAddr("203.0.113.5")) {
		t.Error("another address is refused too")
	}
	s.Account(core.GroupPrefix+"skald/6", -100)
	for i := range 100 {
		s.Account(fmt.Sprint(core.GroupPrefix, "skald/", i), -15)
	}
	if len(s.held)+len(s.origins) != 0 || len(s.from) != 0 {
		t.Errorf("an empty Space tracks %d groups and %d addresses, want none", len(s.held), len(s.from))
	}
	// Two addresses of one IPv6 site count as one.
	for i := range 2 {
		group := fmt.Sprint("skald/v6-", i)
		s.Account(core.GroupPrefix+group, 200)
		r.Created(group, netip.MustParseAddr(fmt.Sprintf("2001:db8:1:%d::1", i)))
	}
	if r.AllowNew(netip.MustParseAddr("2001:db8:1:99::1")) || !r.AllowNew(netip.MustParseAddr("2001:db8:2::1")) {
		t.Error("AllowNew must refuse the whole full site, and no other")
	}
}

func TestNearlyFullIsLoggedOnce(t *testing.T) {
	var log bytes.Buffer
	s := NewSpace(slog.New(slog.NewTextHandler(&log, nil)))
	for _, x := range []struct{ used, warnings int }{{79, 0}, {80, 1}, {90, 1}, {70, 1}, {80, 1}, {69, 1}, {80, 2}} {
		s.Measure(func() (int64, int64) { return int64(x.used), 100 })
		allowed := s.allowNew(netip.Prefix{})
		if warnings := strings.Count(log.String(), "\n"); allowed != (x.used < 80) || warnings != x.warnings {
			t.Errorf("at %d%%: allowNew = %v after %d warnings, want %v after %d", x.used, allowed, warnings, x.used < 80, x.warnings)
		}
	}
}
