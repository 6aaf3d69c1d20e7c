package config

import (
	"fmt"
	"strings"
	"testing"

	"blindpost/shared/gateway/server"
	"blindpost/shared/settings"
)

// These tests hold ways to configure the relay that a release accepted.

func TestFormerNamesAreRefused(t *testing.T) {
	for _, tt := range []struct{ former, current, text string }{
		{"agentknock-wake-interval", "push-wake-interval", "7s"},
		{"lambda-path-parameter", "path-parameter", "q"},
		{"front-secret-arn", "callback-secret-arn", "arn:x"},
		{"front-secret-file", "callback-secret-file", "/run/secret"},
	} {
		t.Run(tt.former, func(t *testing.T) {
			check := func(spell settings.Spelling, file string, args ...string) {
				t.Helper()
				want := spell(tt.former) + ": it has been renamed to " + spell(tt.current)
				if _, err := parse(t, file, args...); err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("parsing the file %q and the flags %q = %v, want an error with %q", file, args, err, want)
				}
			}
			check(settings.Flag, "", settings.Flag(tt.former), tt.text)
			check(settings.Flag, "", settings.Flag(tt.current), tt.text, settings.Flag(tt.former), tt.text)
			check(settings.Line, tt.former+": "+tt.text)
			check(settings.Line, "<<: {"+tt.former+": '"+tt.text+"'}")
			t.Setenv(settings.Variable(tt.former), tt.text)
			check(settings.Variable, "")
		})
	}
}

func TestDefaultsCanBeWrittenOut(t *testing.T) {
	for _, s := range settings.All(settings.Binary) {
		if s.Default == "" {
			continue
		}
		if _, err := parse(t, "", settings.Flag(s.Name)+"="+s.Default); err != nil {
			t.Errorf("setting %s to its default gave %v, want no error", s.Name, err)
		}
	}
}

func TestYAMLAnchorsMergesAndMarkers(t *testing.T) {
	for file, want := range map[string]string{
		"mailbox-cap: &n 7\nmessages-per-minute: *n":                                    "7 7 []",
		"<<: {mailbox-cap: 7, messages-per-minute: 8}\nmessages-per-minute: 9":          "7 9 []",
		"<<: [&a {mailbox-cap: 7}, *a, {mailbox-cap: 1, <<: {messages-per-minute: 8}}]": "7 8 []",
		"&self {<<: *self, mailbox-cap: 7}":                                             "7 60 []",
		"push-title: &d a.example.org\nacme-domain: [*d, b.example.org]":                "200 60 [a.example.org b.example.org]",
		"---\nmailbox-cap: 7\n---\n":                                                    "7 60 []",
		"mailbox-cap: 7\n---\n# nothing\n---\n...\n":                                    "7 60 []",
		"---\n# nothing\n": "200 60 []",
	} {
		v, err := parse(t, file)
		if err != nil {
			t.Errorf("parsing %q gave %v, want no error", file, err)
		} else if got := fmt.Sprint(settings.MailboxCap.Of(v), settings.MessagesPerMinute.Of(v), settings.ACMEDomains.Of(v)); got != want {
			t.Errorf("%q: got %s, want %s", file, got, want)
		}
	}
	for file, want := range map[string]string{
		"<<: 7":                                  ":1: <<: it must be a map",
		"<<:\n  mailbox-cup: 7":                  ":2: mailbox-cup: there is no such setting",
		"acme-domain: &a [*a]":                   "one value or a list of values",
		"mailbox-cap: 7\n---\n---\nlisten: ':1'": ":3: a second document",
	} {
		if _, err := parse(t, file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", file, err, want)
		}
	}
}

func TestNoConnectionLimitLiftsTheSocketLimit(t *testing.T) {
	for _, tt := range []struct {
		file, args string
		want       int
	}{
		{"", "--connections-per-ip=1", 100},
		{"", "--connections-per-ip=0", 0},
		{"connections-per-ip: 0", "", 0},
		{"connections-per-ip: 0", "--connections-per-ip=1", 100},
		{"sockets-per-ip: 100", "--connections-per-ip=0", 100},
	} {
		v, err := parse(t, tt.file, strings.Fields(tt.args)...)
		if err != nil {
			t.Fatal(err)
		}
		if got := server.TransportFrom(v).MaxConnsPerIP; got != tt.want {
			t.Errorf("%+v: MaxConnsPerIP = %d, want %d", tt, got, tt.want)
		}
	}
}

func TestReleasedValues(t *testing.T) {
	v, err := parse(t, "", "--aelos-secret-file=s", "--aelos-path=/boats/@relay/", "--aelos-controller= a=b ")
	if err != nil {
		t.Fatal(err)
	}
	if path, claim := settings.AelosPath.Of(v), settings.AelosController.Of(v); path != "/boats/@relay/" || claim != "a=b" {
		t.Errorf("aelos-path is %q and aelos-controller %q, want /boats/@relay/ and a=b", path, claim)
	}
}
