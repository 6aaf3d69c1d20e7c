//go:build !noaws

package deploy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/cli"
)

type mockEvent struct{ resource, status, reason string }

// itself is the resource in an event of the stack.
const itself = "Relay"

// stackAfter returns a stack that has had these events, oldest first. Its CloudFormation fails the test for a call that a
// released policy does not allow.
func stackAfter(t *testing.T, events ...mockEvent) *target {
	var members strings.Builder
	for n, e := range slices.Backward(events) {
		kind := "AWS::DynamoDB::Table"
		if e.resource == itself {
			kind = "AWS::CloudFormation::Stack"
		}
		fmt.Fprintf(&members, "<member><EventId>%d</EventId><LogicalResourceId>%s</LogicalResourceId><ResourceType>%s</ResourceType>"+
			"<ResourceStatus>%s</ResourceStatus><ResourceStatusReason>%s</ResourceStatusReason></member>", n, e.resource, kind, e.status, e.reason)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		action := r.FormValue("Action")
		result, allowed := map[string]string{
			"CreateStack":         "<StackId>id</StackId>",
			"DescribeStacks":      "<Stacks><member><StackId>id</StackId><StackStatus>" + events[len(events)-1].status + "</StackStatus></member></Stacks>",
			"GetTemplate":         `<TemplateBody>{"Metadata": {"Blindpost": {"ByCommand": true}}}</TemplateBody>`,
			"DescribeStackEvents": "<StackEvents>" + members.String() + "</StackEvents>",
		}[action]
		if !allowed {
			t.Errorf("unexpected call of %s", action)
		}
		fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, result)
	}))
	t.Cleanup(server.Close)
	return &target{
		env: cli.Env{Stdout: &strings.Builder{}}, name: itself, region: "eu-west-1", profile: "work",
		stacks: cloudformation.New(cloudformation.Options{Region: "eu-west-1", BaseEndpoint: aws.String(server.URL)}),
	}
}

const validationFailure = "Validation failed with 1 error(s). Call DescribeEvents to retrieve the full list of issues."

func TestFailedChangeNamesItsCause(t *testing.T) {
	const (
		details = "aws cloudformation describe-events --region eu-west-1 --stack-name Relay --filters FailedEvents=true --profile work"
		summary = "The following resource(s) failed to create: [Table]."
		denial  = "User: me is not authorized to perform: dynamodb:CreateTable on resource: t with an explicit deny in a service control policy"
	)
	creating := mockEvent{itself, "CREATE_IN_PROGRESS", "User Initiated"}
	updating := mockEvent{itself, "UPDATE_IN_PROGRESS", "User Initiated"}
	rolledBack := mockEvent{itself, "ROLLBACK_COMPLETE", ""}
	for name, c := range map[string]struct {
		events       []mockEvent
		want, absent []string
	}{
		"validation of a new stack": {
			events: []mockEvent{creating, {itself, "CREATE_FAILED", validationFailure}, {itself, "ROLLBACK_IN_PROGRESS", validationFailure}, rolledBack},
			want:   []string{"ROLLBACK_COMPLETE", validationFailure, details},
		},
		"validation of an update": {
			events: []mockEvent{updating, {itself, "UPDATE_FAILED", validationFailure}, {itself, "UPDATE_ROLLBACK_COMPLETE", ""}},
			want:   []string{validationFailure, details, "runs as it did before"},
		},
		"a rollback that no resource has caused": {
			events: []mockEvent{updating, {itself, "UPDATE_ROLLBACK_IN_PROGRESS", "Export Url is in use"}, {itself, "UPDATE_ROLLBACK_COMPLETE", ""}},
			want:   []string{"Export Url is in use"},
			absent: []string{details, "User Initiated"},
		},
		"no reason": {events: []mockEvent{creating, rolledBack}, want: []string{"CloudFormation has given no reason."}},
		"a service control policy": {
			events: []mockEvent{creating, {"Table", "CREATE_FAILED", denial}, {itself, "ROLLBACK_IN_PROGRESS", summary}, rolledBack},
			want:   []string{"A service control policy forbids dynamodb:CreateTable,"},
			absent: []string{"region", "aws policy", summary},
		},
	} {
		place := stackAfter(t, c.events...)
		for operation, err := range map[string]error{"create": place.create(t.Context(), "{}"), "status": place.status(t.Context())} {
			if err == nil {
				t.Fatalf("%s: %s has succeeded", name, operation)
			}
			continued := strings.ReplaceAll(explained{place.withRegion(err)}.Error(), "\\\n", "")
			text := strings.Join(strings.Fields(continued), " ")
			for _, want := range c.want {
				if strings.Count(text, want) != 1 {
					t.Errorf("%s: the error of %s is %q, want %q in it once", name, operation, text, want)
				}
			}
			for _, absent := range c.absent {
				if strings.Contains(text, absent) {
					t.Errorf("%s: the error of %s is %q, want no %q in it", name, operation, text, absent)
				}
			}
		}
	}
}

func TestSkipStuckNeverSkipsTheStack(t *testing.T) {
	for _, failed := range []string{"UPDATE_FAILED", "DELETE_FAILED"} {
		place := stackAfter(t, mockEvent{"Table", failed, "it is in use"}, mockEvent{itself, failed, validationFailure})
		place.skipStuck = true
		got, err := place.toSkip(t.Context(), &deployed{StackId: aws.String("id")}, types.ResourceStatus(failed))
		if err != nil || !slices.Equal(got, []string{"Table"}) {
			t.Errorf("toSkip after %s = %q, %v, want only the table", failed, got, err)
		}
	}
}
