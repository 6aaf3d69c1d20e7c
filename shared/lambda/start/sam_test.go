package start

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/lambda"

	"blindpost/internal/util/port"
)

func TestGuardSAM(t *testing.T) {
	running := httptest.NewServer(http.NotFoundHandler())
	defer running.Close()
	stopped := "http://" + port.Reserve(t)
	failure := errors.New("the handler has failed")
	for name, c := range map[string]struct {
		sam, queue, endpoint string
		result, want         error
	}{
		"outside SAM":              {queue: stopped},
		"a real stack":             {sam: "true", queue: "https://sqs.example.org"},
		"running emulators":        {sam: "true", queue: running.URL, endpoint: running.URL, result: failure, want: failure},
		"stopped emulators":        {sam: "true", queue: stopped, endpoint: stopped, result: failure, want: errNoEmulators},
		"an event that needs none": {sam: "true", queue: stopped, endpoint: stopped},
		"the deployed template":    {sam: "true", queue: running.URL, want: errNoEndpoints},
	} {
		env := map[string]string{"AWS_SAM_LOCAL": c.sam, "BLINDPOST_INGRESS_QUEUE_URL": c.queue, "AWS_ENDPOINT_URL_SQS": c.endpoint}
		h := guardSAM(lambda.NewHandler(func() error { return c.result }), func(name string) string { return env[name] })
		_, err := h.Invoke(t.Context(), []byte("{}"))
		blamesWrongly := errors.Is(err, errNoEmulators) && c.want != errNoEmulators
		if !errors.Is(err, c.want) || blamesWrongly {
			t.Errorf("%s: Invoke = %v, want %v", name, err, c.want)
		}
	}
}

// setVariables sets one section of a file for `sam local --env-vars`, and returns it.
func setVariables(t *testing.T, file, section string) map[string]string {
	text, err := os.ReadFile("../../../infra/" + file)
	var sections map[string]map[string]string
	if err := errors.Join(err, json.Unmarshal(text, &sections)); err != nil {
		t.Fatal(err)
	}
	for name, value := range sections[section] {
		t.Setenv(name, value)
	}
	return sections[section]
}

// Users have their own copies of sam-env.json, which name a stack and no endpoint.
func TestOnlyANamedStackIsReached(t *testing.T) {
	const ownEmulator = "http://127.0.0.1:4566"
	t.Setenv("AWS_SAM_LOCAL", "true")
	t.Setenv("AWS_ENDPOINT_URL_STS", ownEmulator)
	for _, function := range []string{"Connect", "Message", "Disconnect", "Sweeper"} {
		defaults := setVariables(t, "relaystack/sam-offline.json", "Parameters")
		wantEndpoints := func(want string) {
			t.Helper()
			allowNamedStack()
			for name := range defaults {
				if got := os.Getenv(name); strings.HasPrefix(name, "AWS_") && got != want {
					t.Errorf("%s has %s=%q, want %q", function, name, got, want)
				}
			}
		}
		wantEndpoints(closedEndpoint)
		setVariables(t, "sam-env.json", function)
		wantEndpoints("")
	}
	if got := os.Getenv("AWS_ENDPOINT_URL_STS"); got != ownEmulator {
		t.Errorf("the user's own endpoint is %q, want %q", got, ownEmulator)
	}
}
