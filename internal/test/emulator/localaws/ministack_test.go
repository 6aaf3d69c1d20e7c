//go:build others && unix

package localaws

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/shared/table/dynamo"
)

// ministack returns the URL of the server that .ci/standins/ministack has started.
func ministack(t *testing.T) string {
	t.Helper()
	endpoint := os.Getenv("BLINDPOST_DYNAMO_ENDPOINT")
	if !strings.HasPrefix(endpoint, "http://127.0.0.1:") {
		t.Fatalf("BLINDPOST_DYNAMO_ENDPOINT = %q, want a URL on loopback: run make test-emulators", endpoint)
	}
	return endpoint
}

// ministack has no authentication, so whoever reaches it could run code if it served Lambda.
func TestMinistackRefusesLambda(t *testing.T) {
	response, err := http.Post(ministack(t)+"/2015-03-31/functions", "application/json", strings.NewReader(`{"FunctionName": "empty"}`))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if want := "Unsupported service: lambda"; err != nil || !strings.Contains(string(body), want) {
		t.Errorf("CreateFunction = %s %s (%v), want %q", response.Status, body, err, want)
	}
}

func TestMinistackHasOneTableForAllUsers(t *testing.T) {
	client := func(endpoint, region, key string) *dynamodb.Client {
		return dynamodb.New(dynamodb.Options{
			Region: region, BaseEndpoint: &endpoint, Credentials: credentials.NewStaticCredentialsProvider(key, "local", ""),
		})
	}
	name := aws.String("shared")
	owner := client(ministack(t), Region, dummyKey)
	if err := dynamo.CreateTable(t.Context(), owner, *name); err != nil {
		t.Fatal(err)
	}
	defer owner.DeleteTable(t.Context(), &dynamodb.DeleteTableInput{TableName: name})
	proxy, err := newTableProxy(ministack(t))
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(proxy)
	defer server.Close()

	// ministack takes a key of twelve digits for the id of an account.
	for region, key := range map[string]string{"us-east-1": dummyKey, Region: "123456789012"} {
		if _, err := client(server.URL, region, key).DescribeTable(t.Context(), &dynamodb.DescribeTableInput{TableName: name}); err != nil {
			t.Errorf("DescribeTable in %s with the key %s = %v, want nil", region, key, err)
		}
	}
}
