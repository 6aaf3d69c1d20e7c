//go:build !noaws

package deploy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/cli"
)

// For every final state of a stack, deploy either takes the right first step or tells the user what to do. The list of
// states comes from the SDK, so a state that CloudFormation adds fails this test.
func TestEveryStateHasAWayForward(t *testing.T) {
	const update = "update"
	want := map[types.StackStatus]string{
		"CREATE_COMPLETE": update, "UPDATE_COMPLETE": update, "UPDATE_ROLLBACK_COMPLETE": update, "IMPORT_COMPLETE": update, "IMPORT_ROLLBACK_COMPLETE": update,
		"CREATE_FAILED": "DeleteStack", "ROLLBACK_COMPLETE": "DeleteStack", "ROLLBACK_FAILED": "DeleteStack", "DELETE_FAILED": "DeleteStack",
		"UPDATE_FAILED": "RollbackStack", "UPDATE_ROLLBACK_FAILED": "ContinueUpdateRollback",
		"DELETE_COMPLETE": "create", "REVIEW_IN_PROGRESS": "delete-stack", "IMPORT_ROLLBACK_FAILED": "Destroy the stack",
	}
	for _, state := range types.StackStatus("").Values() {
		if inProgress(state) && want[state] == "" {
			continue // the command waits for its end
		}
		if got := firstStep(t, state); want[state] == "" || !strings.Contains(got, want[state]) {
			t.Errorf("%s: got %q, want %q", state, got, want[state])
		}
	}
}

// firstStep returns what a deployment does first to a stack in this state: a call, or the error with which it stops.
func firstStep(t *testing.T, state types.StackStatus) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		action := r.FormValue("Action")
		result, reads := map[string]string{
			"DescribeStacks":      "<Stacks><member><StackId>id</StackId><StackStatus>" + string(state) + "</StackStatus></member></Stacks>",
			"GetTemplate":         `<TemplateBody>{"Metadata": {"Blindpost": {"ByCommand": true}}}</TemplateBody>`,
			"DescribeStackEvents": "",
		}[action]
		if !reads {
			http.Error(w, "<ErrorResponse><Error><Code>"+action+"</Code></Error></ErrorResponse>", http.StatusBadRequest)
			return
		}
		fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, result)
	}))
	defer server.Close()
	place := &target{
		env: cli.Env{Stdout: &strings.Builder{}}, name: "Relay",
		stacks: cloudformation.New(cloudformation.Options{Region: "eu-west-1", BaseEndpoint: aws.String(server.URL)}),
	}
	found, err := place.findOurs(t.Context())
	p := &plan{found: found}
	if err == nil {
		err = place.checkReplaceable(p, Options{})
	}
	if err == nil {
		err = place.repair(t.Context(), found)
	}
	switch {
	case err != nil:
		return err.Error()
	case p.creates():
		return "create"
	}
	return "update"
}

func TestRegionWithoutHTTPAPIs(t *testing.T) {
	place := &target{name: "Relay", region: "mx-central-1"}
	for _, refusal := range []string{
		`App (AWS::ApiGatewayV2::Api): Resource handler returned message: "HTTP APIs are not available in this AWS region"`,
		`App (AWS::ApiGatewayV2::Api): Invalid protocol specified. Must be one of [WEBSOCKET] (Service: AmazonApiGatewayV2; Status Code: 400)`,
	} {
		got := place.adviceAfter(types.StackStatusRollbackComplete, []string{"another cause", refusal})
		if !strings.Contains(got, "Choose another region") || !strings.Contains(got, "--region mx-central-1") || strings.Contains(got, "deploy again") {
			t.Errorf("after %q the advice is %q, want another region, and the removal of the stack in this one", refusal, got)
		}
	}
	got := place.adviceAfter(types.StackStatusRollbackComplete, []string{"App (AWS::ApiGatewayV2::Api): Too Many Requests"})
	if !strings.Contains(got, "deploy again") {
		t.Errorf("after another failure of the API the advice is %q, want to deploy again", got)
	}
}
