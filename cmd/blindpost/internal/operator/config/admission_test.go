package config

import (
	"io"
	"strings"
	"testing"

	"blindpost/shared/relay/core"
)

func TestWhoIsAdmitted(t *testing.T) {
	const private = "ask ask open"
	for args, want := range map[string]string{
		"":                        private,
		"--admission=":            private,
		"--admission skald=ask":   private,
		"--admission skald=open":  "open ask open",
		"--admission aelos=list":  "ask ask list",
		"--admission ask":         "ask ask ask",
		"--admission open":        "open open open",
		"--listen :0":             private,
		"--listen 127.0.0.1:8443": private,

		"--listen 127.0.0.1:0":                              "open open open",
		"--listen [::1]:0 --try-listen 127.0.0.1:0":         "open open open",
		"--listen 127.0.0.1:0 --try-listen 127.0.0.1:21843": private,
		"--listen 127.0.0.1:0 --behind-proxy 127.0.0.1":     private,
		"--listen 127.0.0.1:0 --admission skald=ask":        private,
	} {
		v, err := readSettings(strings.Fields(args), nil, io.Discard)
		if err != nil {
			t.Fatalf("serve %s: %v", args, err)
		}
		a := core.AdmissionFrom(v)
		if got := a.ModeOf("skald") + " " + a.ModeOf("agentknock") + " " + a.ModeOf("aelos"); got != want {
			t.Errorf("serve %s: the modes of Skald, Agentknock and Aelos are %q, want %q", args, got, want)
		}
	}
}
