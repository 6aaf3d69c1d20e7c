//go:build aws

package main

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/util/transcript"
)

// TestDemoOverDynamo runs `make demo-lambda` twice with the emulator of `make test-dynamo`. A fallback to memory fails it.
func TestDemoOverDynamo(t *testing.T) {
	endpoint := os.Getenv(dynamoVariable)
	emulator, err := url.Parse(endpoint)
	if err != nil || endpoint == "" {
		t.Fatalf("%s must be a URL: run make test-dynamo", dynamoVariable)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "AKIDOFTHEUSER")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret of the user")
	t.Setenv("AWS_SESSION_TOKEN", "token of the user")
	var operations transcript.Log
	proxy := harness.BufferBody(httputil.NewSingleHostReverseProxy(emulator))
	observer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential=local/") || r.Header.Get("X-Amz-Security-Token") != "" {
			t.Errorf("a request has the headers %v, want only dummy keys", r.Header)
		}
		_, _ = operations.Write([]byte(r.Header.Get("X-Amz-Target") + "\n"))
		proxy.ServeHTTP(w, r)
	}))
	defer observer.Close()

	var tables []string
	for range 2 {
		out := wantDemo(t, dynamoVariable+"="+observer.URL)
		name := regexp.MustCompile(`temporary table (\S+)\.`).FindStringSubmatch(out)
		if name == nil {
			t.Fatalf("the demo has not used the emulator:\n%s", out)
		}
		tables = append(tables, name[1])
	}
	if tables[0] == tables[1] {
		t.Errorf("both runs used the table %s, want a fresh one for each", tables[0])
	}
	for _, want := range []string{".GetItem", ".Query", ".UpdateItem", ".TransactWriteItems"} {
		if !strings.Contains(operations.String(), want) {
			t.Errorf("the emulator got no request %s", want)
		}
	}
	left, err := newEmulatorClient(endpoint).ListTables(t.Context(), &dynamodb.ListTablesInput{})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range tables {
		if slices.Contains(left.TableNames, name) {
			t.Errorf("the table %s has outlived its run", name)
		}
	}
}
