//go:build !noaws

package deploy

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/aws/orgpolicy"
)

func TestErrorsFitAndNameTheMissingPermissions(t *testing.T) {
	const event = `  Sweeper (AWS::Lambda::Function): Resource handler returned message: "User: arn:aws:iam::123456789012:user/me is not authorized to perform: `
	cause := errors.New("the stack has ended in ROLLBACK_COMPLETE, after a first line that is long enough to be wrapped:\n" +
		event + "lambda:CreateFunction on resource: arn:aws:lambda\"\n" + event + "iam:PassRole on resource: *\"\n" + event + "iam:PassRole\"")
	err := explained{cause}
	var printed strings.Builder
	cli.PrintError(cli.Env{Stderr: &printed}, "aws destroy", err)
	for line := range strings.SplitSeq(printed.String(), "\n") {
		if len(line) > lineWidth {
			t.Errorf("a line has %d columns: %q, want at most %d", len(line), line, lineWidth)
		}
	}
	if text := strings.Join(strings.Fields(err.Error()), " "); !strings.Contains(text, "The credentials lack iam:PassRole, lambda:CreateFunction. ") {
		t.Errorf("the error is %q, want it to list both missing permissions", text)
	}
	if !errors.Is(err, cause) {
		t.Error("the cause is hidden from errors.Is")
	}
}

func TestServiceControlPolicyNamesTheRegion(t *testing.T) {
	refusal := errors.New("User: me is not authorized to perform: cloudformation:DescribeStacks with an explicit deny in a service control policy")
	err := explained{(&target{region: "eu-west-3"}).withRegion(refusal)}
	text := strings.Join(strings.Fields(err.Error()), " ")
	if !strings.Contains(text, "may not use the region eu-west-3") || strings.Contains(text, "aws policy") {
		t.Errorf("the error is %q, want advice on the region and none on the policy", text)
	}
}

// An error of package stack has that advice already, without the region.
func TestServiceControlPolicyIsExplainedOnce(t *testing.T) {
	for action, want := range map[string]string{"DescribeStacks": "the region eu-west-3", "ListStackResources": "policy forbids"} {
		refusal := "me is not authorized to perform: cloudformation:" + action + " with an explicit deny in a service control policy. "
		got := withAdvice(refusal+orgpolicy.Advice(refusal, ""), "eu-west-3")
		if strings.Count(got, "more permissions cannot help") != 1 || !strings.Contains(got, want) {
			t.Errorf("withAdvice = %q, want the advice once, with %q", got, want)
		}
	}
}

func TestForbiddenActionDoesNotHideAMissingPermission(t *testing.T) {
	got := withAdvice("me is not authorized to perform: sqs:CreateQueue because no service control policy allows the sqs:CreateQueue action\n"+
		"me is not authorized to perform: iam:PassRole because no identity-based policy allows the iam:PassRole action", "eu-west-3")
	if !strings.Contains(got, "policy forbids sqs:CreateQueue, and") || !strings.Contains(got, "lack iam:PassRole. ") || strings.Contains(got, "region") {
		t.Errorf("withAdvice = %q, want each action with its own cause, and no region", got)
	}
}

func TestProgressInALog(t *testing.T) {
	var out strings.Builder
	start := time.Unix(0, 0)
	line := newProgress(&out, start)
	for second := range 46 {
		line.show(start.Add(time.Duration(second)*time.Second), "Creating", strconv.Itoa(second/15))
	}
	line.show(start.Add(61*time.Second), "Rolling back", "none")
	line.end()
	const want = "Creating: 0 (0:00)\nCreating: 1 (0:20)\nCreating: 2 (0:40)\nCreating: 3 (0:45)\nRolling back: none (1:01)\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}

func TestWhichLogLinesTellOfAFailure(t *testing.T) {
	for line, want := range map[string]bool{
		`{"time":"2026-01-01T00:00:00Z","level":"ERROR","msg":"a frame has failed"}`: true,
		`{"level":"INFO","msg":"trail","what":"ERROR"}`:                              false,
		`{"error":"-","event":"MESSAGE","http":"403","ms":"12"}`:                     true,
		`{"error":"API_CONFIGURATION_ERROR","event":"MESSAGE","http":"-"}`:           true,
		`{"back":"-","error":"THROTTLED","event":"CONNECT","http":"429"}`:            true,
		`{"error":"-","event":"MESSAGE","http":"-","ms":"500"}`:                      false,
		`{"error":"DEFAULT_4XX","event":"CONNECTION_API","http":"410"}`:              false,
		`{"error":"-","event":"CONNECTION_API","http":"403"}`:                        true,
		`{"type":"platform.report","record":{"status":"timeout"}}`:                   true,
		`panic: runtime error: index out of range`:                                   true,
		`START RequestId: 1 Version: $LATEST`:                                        false,
	} {
		if got := failureKind(line) != ""; got != want {
			t.Errorf("failureKind(%s) reports a failure: %v, want the opposite", line, got)
		}
	}
}

func TestGivenUpFrameMayBeTheRoutesFault(t *testing.T) {
	for line, want := range map[string]bool{
		`{"level":"ERROR", "msg":"function failed"}`: true,
		`{"level":"ERROR", "msg":"gave up a frame"}`: false,
	} {
		if got := isFunctionFault(line); got != want {
			t.Errorf("isFunctionFault(%s) = %v, want %v", line, got, want)
		}
	}
}

func TestOnlyTheLevelMakesOurLineAFunctionFault(t *testing.T) {
	for line, want := range map[string]bool{
		`{"level":"WARN","msg":"timed out waiting for a replaced connection to end"}`: false,
		`{"level":"WARN","msg":"message failed","error":"connection timed out"}`:      false,
		`{"level":"WARN","msg":"failed to queue a push","error":"ERROR errorType"}`:   false,
		`{"level":"ERROR","msg":"function failed","error":"gave up a frame"}`:         true,
		`{"type":"platform.report","record":{"status":"timeout"}}`:                    true,
		`{"errorMessage":"exit status 2","errorType":"Runtime.ExitError"}`:            true,
		`Task timed out after 29.00 seconds`:                                          true,
		`panic: runtime error: index out of range`:                                    true,
	} {
		if got := isFunctionFault(line); got != want {
			t.Errorf("isFunctionFault(%s) = %v, want %v", line, got, want)
		}
	}
}

func TestWarningsDoNotHideAFunctionFault(t *testing.T) {
	const fault = `{"level":"ERROR","msg":"function failed"}`
	warning := func(msg string) string { return `{"level":"WARN","msg":"` + msg + `"}` }
	log := []string{warning("a"), warning("a"), warning("b"), warning("c"), warning("d"), fault, "panic: later"}
	want := []string{warning("a"), warning("b"), warning("c"), fault}
	if got := firstFailures(log); !slices.Equal(got, want) {
		t.Errorf("firstFailures selects %q, want %q", got, want)
	}
}
