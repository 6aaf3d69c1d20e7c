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

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/aws/awsstack"
)

// brokenLoggingRole mocks CloudFormation for a stack with an access log, in a region whose logging role has stopped working.
// Unlike ministack, it also fails to roll the stage back to its former log.
type brokenLoggingRole struct {
	status string
	events string // the newest first
}

func (m *brokenLoggingRole) add(id, kind, status string) {
	m.events = fmt.Sprintf("<member><EventId>%d</EventId><LogicalResourceId>%s</LogicalResourceId><ResourceType>%s</ResourceType>"+
		"<ResourceStatus>%s</ResourceStatus></member>", len(m.events), id, kind, status) + m.events
}

func (m *brokenLoggingRole) become(status string) {
	m.status = status
	m.add("Relay", "AWS::CloudFormation::Stack", status)
}

func (m *brokenLoggingRole) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	action := r.FormValue("Action")
	result := ""
	switch {
	case action == "DescribeStacks":
		result = "<Stacks><member><StackId>id</StackId><StackStatus>" + m.status + "</StackStatus></member></Stacks>"
	case action == "DescribeStackEvents":
		result = "<StackEvents>" + m.events + "</StackEvents>"
	case action == "ContinueUpdateRollback" && r.FormValue("ResourcesToSkip.member.1") == "Stage":
		m.become("UPDATE_ROLLBACK_COMPLETE")
	case m.status == "UPDATE_ROLLBACK_FAILED":
		w.WriteHeader(http.StatusBadRequest)
	case strings.Contains(r.FormValue("TemplateBody"), "AccessLogSettings"):
		for _, status := range []string{"UPDATE_IN_PROGRESS", "UPDATE_ROLLBACK_IN_PROGRESS"} {
			m.become(status)
			m.add("Stage", "AWS::ApiGatewayV2::Stage", "UPDATE_FAILED")
		}
		m.become("UPDATE_ROLLBACK_FAILED")
	default:
		m.become("UPDATE_COMPLETE")
	}
	fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, result)
}

func TestUpdateSurvivesARefusedRollbackOfTheAccessLog(t *testing.T) {
	account := &brokenLoggingRole{status: "UPDATE_COMPLETE"}
	server := httptest.NewServer(account)
	defer server.Close()
	var out strings.Builder
	place := &target{
		env: cli.Env{Stdout: &out}, name: "Relay",
		stacks: cloudformation.New(cloudformation.Options{Region: "eu-west-1", BaseEndpoint: aws.String(server.URL)}),
	}
	v, err := awsstack.Parse(map[string]string{"access-log": "true"})
	if err != nil {
		t.Fatal(err)
	}
	template, err := awsstack.Render(v, awsstack.Code{}, awsstack.Target{})
	if err != nil {
		t.Fatal(err)
	}
	err = place.apply(t.Context(), &plan{found: &deployed{Record: awsstack.RecordOf(template)}, settings: v}, template)
	if err != nil || account.status != "UPDATE_COMPLETE" || !strings.Contains(out.String(), "Warning: AWS refused the access log") {
		t.Errorf("after apply the stack is %s (%v), want UPDATE_COMPLETE and a warning:\n%s", account.status, err, &out)
	}
}

func TestLoggingRoleRefusal(t *testing.T) {
	const (
		account  = "ApiAccount (AWS::ApiGateway::Account): The role ARN does not have required permissions configured"
		role     = "ApiLoggingRole (AWS::IAM::Role): not authorized to perform: iam:AttachRolePolicy"
		function = "Sweeper (AWS::Lambda::Function): too much memory"
	)
	for _, c := range []struct {
		err  error
		want string
	}{
		{nil, ""},
		{ErrDeclined, ""},
		{&changeError{causes: []string{account}}, account},
		{&changeError{causes: []string{role}}, role},
		{&changeError{causes: []string{account, function}}, ""},
	} {
		if got := loggingRoleRefusal(c.err); got != c.want {
			t.Errorf("loggingRoleRefusal(%v) = %q, want %q", c.err, got, c.want)
		}
	}
}
