package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/lambda/types"

	"blindpost/internal/test/emulator/inprocess"
)

func TestAnSDKInvokesControlAndReader(t *testing.T) {
	s := startTrial(t, "BLINDPOST_ADMISSION=ask")
	client := lambda.New(lambda.Options{Region: "eu-central-1", BaseEndpoint: &s.endpoint.origin, Credentials: aws.AnonymousCredentials{}})
	id := "skald/" + strings.Repeat("ab", 32)
	request := func(do string) []byte { return []byte(`{"do":"` + do + `","ids":["` + id + `"]}`) }
	invoke := func(function string, kind types.InvocationType, payload []byte) *lambda.InvokeOutput {
		t.Helper()
		out, err := client.Invoke(s.ctx, &lambda.InvokeInput{FunctionName: &function, InvocationType: kind, Payload: payload})
		must(t, err)
		return out
	}

	if out := invoke("Control", types.InvocationTypeEvent, request("admit")); out.StatusCode != http.StatusAccepted {
		t.Errorf("an asynchronous admit has the status %d, want 202", out.StatusCode)
	}
	s.prints("invoke", "control", "wrote admission")
	invoke("Control", types.InvocationTypeDryRun, request("forget"))

	refused := invoke("Reader", "", request("forget"))
	var failure struct{ ErrorType string }
	must(t, json.Unmarshal(refused.Payload, &failure))
	if refused.FunctionError == nil || failure.ErrorType != "invalid" {
		t.Errorf("forget on Reader = %s, want the function error invalid", refused.Payload)
	}

	fromPage, err := http.NewRequestWithContext(s.ctx, http.MethodPost, s.endpoint.origin+inprocess.InvokePrefix+"Control/invocations", strings.NewReader(string(request("forget"))))
	must(t, err)
	fromPage.Header.Set("Sec-Fetch-Site", "cross-site")
	response, err := http.DefaultClient.Do(fromPage)
	must(t, err)
	must(t, response.Body.Close())
	if response.StatusCode != http.StatusForbidden {
		t.Errorf("a post from another site has the status %d, want 403", response.StatusCode)
	}

	if out := invoke("Reader", "", []byte(`{"do":"list"}`)); out.FunctionError != nil || !strings.Contains(string(out.Payload), id) {
		t.Errorf("list = %s, want %s", out.Payload, id)
	}
	_, err = client.Invoke(s.ctx, &lambda.InvokeInput{FunctionName: new("Sweeper")})
	if _, ok := errors.AsType[*types.ResourceNotFoundException](err); !ok {
		t.Errorf("Invoke of Sweeper = %v, want ResourceNotFoundException", err)
	}
}
