package settings_test

import (
	"maps"
	"strings"
	"testing"

	"blindpost/shared/settings"
)

var currentNames = map[string]string{
	"agentknock-wake-interval": "push-wake-interval",
	"lambda-path-parameter":    "path-parameter",
	"front-secret-file":        "callback-secret-file",
	"front-secret-arn":         "callback-secret-arn",
	"callback-url":             "api-callback-url",
}

func TestFormerNamesAreRefusedWithTheCurrentOnes(t *testing.T) {
	for former, current := range currentNames {
		for _, text := range []string{"1s", ""} {
			err := settings.For(settings.Functions, settings.Variable).SetEnviron([]string{settings.Variable(former) + "=" + text})
			want := settings.Variable(former) + ": it has been renamed to " + settings.Variable(current)
			if err == nil || err.Error() != want {
				t.Errorf("SetEnviron with %s=%s = %v, want %s", former, text, err, want)
			}
		}
	}
}

func TestFormerNameOfAnotherReader(t *testing.T) {
	if s, err := settings.For(settings.Binary, settings.Line).Lookup("callback-url"); s != settings.CallbackURL.It() {
		t.Errorf("the binary's Lookup(callback-url) = %v, %v, want its own setting of that name", s, err)
	}
	_, err := settings.For(settings.Stack, settings.Line).Lookup("front-secret-file")
	if err == nil || !strings.Contains(err.Error(), "it is read by binary") {
		t.Errorf("the stack's Lookup(front-secret-file) = %v, want an error that names the readers", err)
	}
}

func TestWithCurrentNames(t *testing.T) {
	for former, current := range currentNames {
		for _, c := range []struct {
			stored map[string]string
			want   string
		}{
			{map[string]string{former: "old", "other": "x"}, "old"},
			{map[string]string{former: "old", current: "", "other": "x"}, "old"},
			{map[string]string{former: "old", current: "new", "other": "x"}, "new"},
		} {
			want := map[string]string{current: c.want, "other": "x"}
			if got := settings.WithCurrentNames(c.stored, settings.Line); !maps.Equal(got, want) {
				t.Errorf("WithCurrentNames(%v) = %v, want %v", c.stored, got, want)
			}
		}
	}
}
