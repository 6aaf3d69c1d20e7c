package awsstack

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/logincreds"

	"blindpost/internal/aws/awsconfig"
)

const loginSession = "arn:aws:iam::123456789012:user/me"

// writeLapsedLogin writes the cache that `aws login` leaves, as it is after 15 minutes, and returns its path.
func writeLapsedLogin(t *testing.T, region string) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(map[string]any{
		"accessToken": map[string]string{
			"accessKeyId": "ExpiredToken", "secretAccessKey": "s", "sessionToken": "t", "accountId": "123456789012", "expiresAt": "2020-01-01T00:00:00Z",
		},
		"clientId": "client", "refreshToken": "first", "signInRegion": region,
		"dpopKey": string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der})),
	})
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	t.Setenv("AWS_LOGIN_CACHE_DIRECTORY", folder)
	file, err := logincreds.StandardCachedTokenFilepath(loginSession, folder)
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// mockSignIn answers every request in memory. An endpoint on loopback would hide the region, which only the host name has.
type mockSignIn struct{ hosts []string }

func (m *mockSignIn) Do(r *http.Request) (*http.Response, error) {
	m.hosts = append(m.hosts, r.URL.Host)
	w := httptest.NewRecorder()
	io.WriteString(w, `{"accessToken": {"accessKeyId": "VALID", "secretAccessKey": "s", "sessionToken": "t"}, "expiresIn": 900, "refreshToken": "second"}`)
	return w.Result(), nil
}

// AWS refreshes a session only in the region of its login, and the AWS CLI needs that region in the cache that we rewrite.
func TestLoginIsRefreshedInItsRegion(t *testing.T) {
	isolate(t)
	t.Setenv("AWS_ENDPOINT_URL_SIGNIN", "")
	file := writeLapsedLogin(t, "us-west-2")
	service := &mockSignIn{}
	cfg, err := awsconfig.Load(t.Context(), config.WithSharedConfigProfile("login"), config.WithRegion("eu-central-1"), config.WithHTTPClient(service))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := cfg.Credentials.Retrieve(t.Context()); err != nil || got.AccessKeyID != "VALID" {
		t.Fatalf("Retrieve = key %q, %v, want the refreshed key", got.AccessKeyID, err)
	}
	isElsewhere := func(host string) bool { return !strings.HasPrefix(host, "us-west-2.") }
	if slices.ContainsFunc(service.hosts, isElsewhere) {
		t.Errorf("the session was refreshed at %v, want only us-west-2", service.hosts)
	}
	var cache struct{ SignInRegion, RefreshToken string }
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &cache)
	}
	if err != nil || cache.SignInRegion != "us-west-2" || cache.RefreshToken != "second" {
		t.Errorf("the cache has %+v (%v), want us-west-2 and the new token", cache, err)
	}
}
