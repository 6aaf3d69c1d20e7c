//go:build unix

package ask

import (
	"slices"
	"testing"
)

func TestWaysToAdmitCoverBothKindsOfStack(t *testing.T) {
	const (
		server    = "sudo blindpost admin admit ID --data-dir /var/lib/blindpost"
		computer  = "blindpost admin admit ID"
		container = "docker compose exec blindpost /blindpost admin admit ID"
		cdk       = "blindpost admin --aws Blindpost admit ID"
		deploy    = "blindpost aws deploy --admit ID"
	)
	for relay, want := range map[string][]string{
		"wss://abc.execute-api.eu-west-1.amazonaws.com/prod": {"AWS_REGION=eu-west-1 " + cdk, deploy + " --region eu-west-1"},
		"wss://relay.example.org/v1/ws":                      {server, container, cdk, deploy, computer},
		"wss://localhost:8443/v1/ws":                         {computer, server, container},
		"wss://nas.tail1234.ts.net/v1/ws":                    {computer, server},
	} {
		var got []string
		for _, way := range waysToAdmit(relay, "ID") {
			got = append(got, way.command)
		}
		if !slices.Equal(got, want) {
			t.Errorf("waysToAdmit(%s) = %q, want %q", relay, got, want)
		}
	}
}
