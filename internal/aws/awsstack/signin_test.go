package awsstack

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const profiles = `
[profile keys]
region = eu-central-1
aws_access_key_id = VALID
aws_secret_access_key = secret
[profile nowhere]
aws_access_key_id = VALID
aws_secret_access_key = secret
[profile empty]
region = eu-central-1
[profile InvalidClientTokenId]
region = eu-south-2
aws_access_key_id = InvalidClientTokenId
aws_secret_access_key = secret
[profile ExpiredToken]
region = eu-central-1
aws_access_key_id = ExpiredToken
aws_secret_access_key = secret
[profile mfa]
region = eu-central-1
source_profile = keys
role_arn = arn:aws:iam::123456789012:role/Deployer
mfa_serial = arn:aws:iam::123456789012:mfa/me
[profile sso]
region = eu-central-1
sso_session = work
sso_account_id = 123456789012
sso_role_name = Deployer
[sso-session work]
sso_region = eu-central-1
sso_start_url = https://sso.invalid/start
[profile login]
region = us-east-1
login_session = ` + loginSession + `
[profile legacy]
region = eu-central-1
sso_region = eu-central-1
sso_start_url = https://sso.invalid/start
sso_account_id = 123456789012
sso_role_name = Deployer
`

// mockSTS accepts the access key VALID and the MFA code 123456. It answers another key with the error of that name.
func mockSTS(w http.ResponseWriter, r *http.Request) {
	_, key, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	key, _, _ = strings.Cut(key, "/")
	action := r.FormValue("Action")
	if action == "AssumeRole" && r.FormValue("TokenCode") != "123456" {
		key = "AccessDenied"
	}
	if key != "VALID" {
		http.Error(w, "<ErrorResponse><Error><Code>"+key+"</Code><Message>no</Message></Error></ErrorResponse>", http.StatusForbidden)
		return
	}
	result := "<Account>123456789012</Account>"
	if action == "AssumeRole" {
		result = "<Credentials><AccessKeyId>VALID</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>" +
			"<Expiration>2999-01-01T00:00:00Z</Expiration></Credentials>"
	}
	fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, result)
}

// isolate hides the developer's AWS configuration, and points every service that signs in at the mock.
func isolate(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	server := httptest.NewServer(http.HandlerFunc(mockSTS))
	t.Cleanup(server.Close)
	home := t.TempDir()
	for name, value := range map[string]string{
		"HOME": home, "USERPROFILE": home, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_CONFIG_FILE": filepath.Join(home, "config"), "AWS_SHARED_CREDENTIALS_FILE": filepath.Join(home, "none"),
		"AWS_ENDPOINT_URL_STS": server.URL, "AWS_ENDPOINT_URL_SSO": server.URL, "AWS_ENDPOINT_URL_SSO_OIDC": server.URL,
		"AWS_ENDPOINT_URL_SIGNIN": server.URL,
	} {
		t.Setenv(name, value)
	}
	for name, text := range map[string]string{
		"config": profiles,
		fmt.Sprintf(".aws/sso/cache/%x.json", sha1.Sum([]byte("work"))): `{"accessToken": "old", "expiresAt": "2020-01-01T00:00:00Z"}`,
	} {
		file := filepath.Join(home, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSignIn(t *testing.T) {
	isolate(t)
	for _, c := range []struct{ profile, region, input, want string }{
		{"keys", "", "", ""},
		{"nowhere", "eu-north-1", "", ""},
		{"nowhere", "", "", "no AWS region is set"},
		{"keys", "Frankfurt", "", "a name such as eu-central-1"},
		{"keys", "eu-central-1a", "", "a name such as eu-central-1"},
		{"kyes", "", "", "there is no AWS profile kyes"},
		{"empty", "", "", "there are no AWS credentials"},
		{"InvalidClientTokenId", "", "", "has not enabled the region eu-south-2"},
		{"ExpiredToken", "", "", "The credentials have expired"},
		{"sso", "", "", "aws sso login --profile sso"},
		{"legacy", "", "", "aws sso login --profile legacy"},
		{"login", "", "", "aws login --region us-east-1 --profile login"},
		{"login", "eu-central-1", "", "aws login --region eu-central-1 --profile login"},
		{"mfa", "", "123456\n", ""},
		{"mfa", "", "654321\n", "AccessDenied"},
		{"mfa", "", "y\n", "six digits"},
		{"mfa", "", "", "needs an MFA code: there is none on standard input"},
	} {
		var asked strings.Builder
		account, err := SignIn(t.Context(), Login{Profile: c.profile, Region: c.region, MFACode: Prompt(strings.NewReader(c.input), &asked)})
		switch {
		case c.want == "" && (err != nil || account.ID != "123456789012"):
			t.Errorf("SignIn for %+v = account %q, %v, want 123456789012", c, account.ID, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("SignIn for %+v = %v, want an error with %q", c, err, c.want)
		}
		if once := strings.Count(asked.String(), "mfa/me") == 1; once != (c.profile == "mfa") {
			t.Errorf("SignIn for %+v asked %q, want one question for the profile mfa, and otherwise none", c, &asked)
		}
	}
}

func TestIsDowngrade(t *testing.T) {
	for _, c := range []struct {
		deployed, next string
		want           bool
	}{
		{"v0.10.0", "v0.9.0", true}, {"v0.2.0", "v0.2.0-rc.1", true}, {"v0.2.0", "v0.2.0", false}, {"v0.9.0", "v0.10.0", false},
		{"", "v0.1.0", false}, {"v0.2.0", "devel", false},
	} {
		if got := IsDowngrade(c.deployed, c.next); got != c.want {
			t.Errorf("IsDowngrade(%q, %q) = %v, want %v", c.deployed, c.next, got, c.want)
		}
	}
}
