package certs

import "testing"

func TestACMEFolder(t *testing.T) {
	for directory, want := range map[string]string{
		"https://acme-v02.api.letsencrypt.org/directory":         "acme",
		"https://acme-staging-v02.api.letsencrypt.org/directory": "acme-acme-staging-v02.api.letsencrypt.org-directory",
		"https://ca.home.example:9000/acme/../x/":                "acme-ca.home.example-9000-acme-..-x",
	} {
		if got := acmeFolder(directory); got != want {
			t.Errorf("%s: %s, want %s", directory, got, want)
		}
	}
}
