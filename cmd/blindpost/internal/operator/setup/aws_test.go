//go:build linux && !noaws

package setup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// mockEmptyAccount answers as an AWS account without a stack, and fails the test for any other request.
func (m *machine) mockEmptyAccount() {
	aws := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=AKIDWORK/") {
			m.t.Errorf("a request is signed with %s, want the profile's key", r.Header.Get("Authorization"))
		}
		switch action := r.FormValue("Action"); action {
		case "GetCallerIdentity":
			fmt.Fprint(w, `<GetCallerIdentityResponse><GetCallerIdentityResult><Account>123456789012</Account>`+
				`<Arn>arn:aws:iam::123456789012:user/ada</Arn></GetCallerIdentityResult></GetCallerIdentityResponse>`)
		case "DescribeStacks":
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `<ErrorResponse><Error><Code>ValidationError</Code><Message>Stack with id Blindpost does not exist</Message></Error></ErrorResponse>`)
		default:
			m.t.Errorf("unexpected request to AWS: %s %s %s", r.Method, r.URL.Path, action)
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	m.t.Cleanup(aws.Close)
	credentials := filepath.Join(m.t.TempDir(), "credentials")
	check(m.t, os.WriteFile(credentials, []byte("[work]\naws_access_key_id = AKIDWORK\naws_secret_access_key = dummy\n"), 0o600))
	m.env = append(m.env, "AWS_ENDPOINT_URL="+aws.URL, "AWS_SHARED_CREDENTIALS_FILE="+credentials)
}

func TestAWSIsCheckedBeforeAnythingIsAskedOrDeployed(t *testing.T) {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	address := port.Reserve(t)
	m.mockEmptyAccount()
	m.start("setup", "--on", "aws", "--yes").Ends(1).Says("no AWS region")
	m.start("setup", "--on", "aws", "--region", "eu-west-1").Ends(1).Says("credentials").Omits("budget")

	m.serve(address)
	pair := m.start("pair", "--relay", address, "--yes", "--name", "mine")
	m.scan(pair)
	pair.Ends(0)
	// This is how `aws destroy` leaves the state.
	conf := filepath.Join(m.home, ".config/blindpost/ask.json.conf")
	m.start("daemon", "stop").Ends(0)
	gone := strings.Replace(string(must(os.ReadFile(conf))), "/v1/ws", "/a.execute-api.eu-west-1/prod", 1)
	check(t, os.WriteFile(conf, []byte(gone), 0o600))

	m.start("setup", "--on", "aws", "--profile", "work", "--region", "eu-west-1", "--yes").Ends(1).Says("a computer has one relay", "phones remove mine")
	s := m.startInTerminal("setup", "--on", "aws", "--profile", "work")
	s.Answer(`Which AWS region`, "eu-west-1")
	s.Answer(`phones \(mine\)[\s\S]*Remove them`, "n")
	s.Ends(1).Omits("budget")
	m.start("phones").Ends(0).Says("mine")
}
