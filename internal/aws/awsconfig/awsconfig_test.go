//go:build unix

package awsconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
)

const profiles = `[profile direct]
credential_process = printenv PROCESS_OUTPUT && exit $PROCESS_STATUS
[profile role]
source_profile = direct
role_arn = arn:aws:iam::123456789012:role/Deployer
`

func TestErrorsOmitTheOutputOfAProcess(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(file, []byte(profiles), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	t.Setenv("AWS_REGION", "eu-central-1")
	const valid = `{"Version": 1, "AccessKeyId": "test", "SecretAccessKey": "hunter2"}`
	for _, c := range []struct{ profile, output, status, want string }{
		{"direct", valid, "0", "<nil>"},
		{"direct", valid, "3", "exit status 3"},
		{"direct", "Welcome\n" + valid, "0", "one JSON object"},
		{"role", "Welcome\n" + valid, "0", "one JSON object"},
		{"direct", `{"Version": "1", "SecretAccessKey": "hunter2"}`, "0", "one JSON object"},
		{"direct", `{"Expiration": "hunter2"}`, "0", "one JSON object"},
		{"direct", `{"Version": 1, "SecretAccessKey": "hunter2"}`, "0", "missing AccessKeyId"},
	} {
		t.Setenv("PROCESS_OUTPUT", c.output)
		t.Setenv("PROCESS_STATUS", c.status)
		cfg, err := Load(t.Context(), config.WithSharedConfigProfile(c.profile))
		if err != nil {
			t.Fatal(err)
		}
		_, err = cfg.Credentials.Retrieve(t.Context())
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("Retrieve of %s with the output %q = %s, want %q and no secret", c.profile, c.output, got, c.want)
		}
	}
}
