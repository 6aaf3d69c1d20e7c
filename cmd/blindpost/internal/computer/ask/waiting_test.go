package ask

import (
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

func TestAwaitedPhones(t *testing.T) {
	phones := []statefile.Phone{{Name: "Pixel"}, {Name: "iPhone", Passkey: new(statefile.Passkey)}, {Name: "iPad"}}
	for want, o := range map[string]daemon.Options{
		"Pixel, iPhone or iPad":       {},
		"2 of Pixel, iPhone and iPad": {Approvals: 2},
		"Pixel and iPad":              {Approvals: 2, Phones: []string{"iPad", "Pixel"}},
		"iPhone":                      {Verify: true},
		"":                            {Phones: []string{"unknown"}},
	} {
		if got := awaitedPhones(phones, o); got != want {
			t.Errorf("awaitedPhones with %+v = %q, want %q", o, got, want)
		}
	}
}
