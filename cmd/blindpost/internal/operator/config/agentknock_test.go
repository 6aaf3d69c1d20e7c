package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/emulator/attesttest"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/agentknock/attest"
)

// The root certificates for Agentknock's key attestation are read at startup. A missing or damaged file is an error.
func TestAttestationRoots(t *testing.T) {
	good := attesttest.NewMaker(t, time.Now()).PEM()
	for name, tt := range map[string]struct {
		demand  string
		content []byte // nil: no such file
		want    string // in the error, "" for none
	}{
		"check":      {"check", good, ""},
		"require":    {"require", good, ""},
		"no file":    {"require", nil, "no such file"},
		"empty":      {"check", []byte(" \n"), "there is no certificate"},
		"cut":        {"check", good[:len(good)-40], "there is no certificate"},
		"cut second": {"check", append(good[:len(good):len(good)], good[:60]...), "is incomplete"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "roots.pem")
			if tt.content != nil {
				if err := os.WriteFile(file, tt.content, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			s, err := parse(t, "", "--agentknock-attestation="+tt.demand, "--agentknock-attestation-roots="+file)
			if err != nil {
				t.Fatal(err)
			}
			p, err := agentknock.AttestationFrom(s)
			switch {
			case tt.want != "":
				if err == nil || !strings.Contains(err.Error(), "--agentknock-attestation-roots ") || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("got the error %v, want it to name the flag and %q", err, tt.want)
				}
			case err != nil || p.Demand.String() != tt.demand || p.Demand == attest.Off || p.Roots == nil:
				t.Errorf("AttestationFrom = %+v, %v, want roots and the demand %s", p, err, tt.demand)
			}
		})
	}
	if p, err := agentknock.AttestationFrom(with(t)); err != nil || p != (attest.Policy{}) {
		t.Errorf("AttestationFrom(defaults) = %+v, %v, want an empty policy", p, err)
	}
}
