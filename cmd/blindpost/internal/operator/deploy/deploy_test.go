//go:build !noaws

package deploy

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/aws/admitlist"
	"blindpost/internal/aws/awsstack"
)

var one, two = "skald/" + strings.Repeat("a1", 32), "skald/" + strings.Repeat("b2", 32)

// The settings go through the template, as they do between two deployments.
func TestUpdateKeepsWhatItDoesNotName(t *testing.T) {
	var deployed map[string]string
	for _, step := range []struct {
		options Options
		want    map[string]string
	}{
		{Options{Admit: []string{one}, Settings: []string{"table-name=Restored"}}, map[string]string{"admitted": one, "table-name": "Restored"}},
		{Options{}, map[string]string{"admitted": one, "table-name": "Restored"}},
		{Options{Admit: []string{strings.ToUpper(two), one}}, map[string]string{"admitted": one + "," + two, "table-name": "Restored"}},
		{Options{Remove: []string{strings.ToUpper(one)}}, map[string]string{"admitted": two, "table-name": "Restored"}},
		{Options{Settings: []string{"admitted=", "table-name=", "admission=open"}}, map[string]string{"admission": "open"}},
		{Options{BudgetEmail: "a@example.org"}, map[string]string{"admission": "open", "budget-email": "a@example.org"}},
		{Options{Settings: []string{"admission=", "budget-email="}}, map[string]string{}},
	} {
		v, err := step.options.applyTo(deployed)
		if err != nil {
			t.Fatal(err)
		}
		template, err := awsstack.Render(v, awsstack.Code{}, awsstack.Target{Region: "us-east-1"})
		if err != nil {
			t.Fatal(err)
		}
		if !json.Valid([]byte(template)) || len(template) > 51_200 {
			t.Errorf("CloudFormation does not take this template of %d bytes in a request", len(template))
		}
		record := awsstack.RecordOf(template)
		deployed = record.Settings
		if !record.ByCommand || !maps.Equal(deployed, step.want) {
			t.Fatalf("after %+v the stack has %+v, want %v", step.options, record, step.want)
		}
		if closed := strings.Contains(template, `"BLINDPOST_ADMISSION":"ask,aelos=open"`); closed != (step.want["admission"] == "") {
			t.Errorf("after %+v admission is closed: %v, want %v", step.options, closed, !closed)
		}
	}
}

func TestLongestListOfAdmittedIDs(t *testing.T) {
	o := Options{BudgetEmail: "a@example.org", Settings: []string{"table-name=Blindpost-TableCD117FA1-0123456789ABC"}}
	for i := range admitlist.Most {
		o.Admit = append(o.Admit, fmt.Sprintf("skald/%064x", i))
	}
	v, err := o.applyTo(nil)
	if err != nil {
		t.Fatal(err)
	}
	code := awsstack.Code{Bucket: strings.Repeat("b", 63), Key: strings.Repeat("k", 80)}
	template, err := awsstack.Render(v, code, awsstack.Target{Region: "us-east-1"})
	if err != nil || strings.Contains(template, "BLINDPOST_ADMITTED") || string(awsstack.AdmittedFile(v)) != strings.Join(o.Admit, ",") {
		t.Fatalf("the list must be in the file, and in no variable: %v", err)
	}
	recorded := awsstack.RecordOf(template).Settings
	if _, err := (Options{Admit: []string{one}}).applyTo(recorded); err == nil || !strings.Contains(err.Error(), "320 computers") {
		t.Errorf("admitting one id too many = %v, want an error that names the limit", err)
	}
	if _, err := (Options{Admit: []string{one}, Remove: o.Admit[:1]}).applyTo(recorded); err != nil {
		t.Errorf("replacing one id in a full list = %v, want nil", err)
	}
}

func TestPlanListsOnlyNewIDs(t *testing.T) {
	for list, want := range map[string]string{
		"a,b,c": "admitted: c 2 from the current list",
		"a":     "admitted: 1 from the current list",
		"c":     "admitted: c",
		"":      "admitted: nobody",
	} {
		lines := changes(map[string]string{"admitted": "a,b"}, map[string]string{"admitted": list})
		words := strings.Fields(strings.Join(lines, " "))
		if got := strings.Join(words, " "); got != want {
			t.Errorf("the plan for %q says %q, want %q", list, got, want)
		}
	}
}

func TestNobodyGainsTheBrakeUnawares(t *testing.T) {
	const (
		unbraked = `{"Settings": {"personal": "true"}}`
		open     = `{"Settings": {"personal": "true", "admission": "open"}}`
		braked   = `{"Settings": {"personal": "true", "admission": "open", "brake": "true"}}`
		upgraded = `{"Format": 1, "Settings": {"brake": "false"}}`
	)
	for _, c := range []struct{ record, set, refusal string }{
		{unbraked, "", "with --set brake=true,"},
		{unbraked, "brake=", "--set brake=true"},
		{unbraked, "brake=true", ""},
		{unbraked, "brake=false", ""},
		{open, "", "with --set brake=true --set brake-allowance=65,"},
		{open, "brake=true", "--set brake-allowance"},
		{open, "brake=true brake-allowance=65", ""},
		{braked, "", "--set brake-allowance"},
		{braked, "brake-allowance=65", ""},
		{braked, "admission=", ""},
		{upgraded, "", ""},
		{"", "", ""},
		{"", "throttle-rate=500", "--set brake-allowance"},
	} {
		p := &plan{}
		if c.record != "" {
			p.found = &deployed{Record: awsstack.RecordOf(`{"Metadata": {"Blindpost": ` + c.record + `}}`)}
		}
		o := Options{Settings: strings.Fields(c.set)}
		var err error
		if p.settings, err = o.applyTo(p.old()); err != nil {
			t.Fatal(err)
		}
		if err := checkBrake(p, o); (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("checkBrake of %s with %q = %v, want the refusal %q", c.record, c.set, err, c.refusal)
		}
	}
}

func TestWrongUsage(t *testing.T) {
	for args, want := range map[string]string{
		"":                             "missing or unknown subcommand; choose one of",
		"deploy now":                   "unexpected argument",
		"status --set budget=1":        "--set applies only to `blindpost aws deploy`",
		"deploy --delete-table":        "--delete-table applies only to",
		"deploy --set budget":          "name=value",
		"deploy --set edge=true":       "needs the CDK",
		"deploy --set admision=ask":    "the nearest is admission",
		"deploy --set throttle-rate=0": "from 1 to 1000000",
		"deploy --admit 3fa9":          "64 hexadecimal digits",
		"deploy --remove 3fa9":         "must be a whole id",
		"deploy --admit " + one + " --remove " + one: "must not both name",
		"status --skip-stuck":                        "applies only to `blindpost aws deploy|destroy`",
		"verify --verify-timeout 0":                  "must be positive",
		"deploy --budget-email nobody":               "mail address",
		"--stack my_relay destroy --yes":             "--stack: it must be a stack name",
	} {
		var errs strings.Builder
		if status := Run(t.Context(), cli.Env{Stdout: io.Discard, Stderr: &errs}, strings.Fields(args)); status != 2 || !strings.Contains(errs.String(), want) {
			t.Errorf("aws %s = status %d, %q, want 2 and %q", args, status, &errs, want)
		}
	}
}

func TestConfirm(t *testing.T) {
	for input, want := range map[string]bool{"y\n": true, "YES\r\n": true, "\n": false, "n\n": false, "yes or no\n": false} {
		if got, err := confirm(t.Context(), cli.Env{Stdin: strings.NewReader(input), Stdout: io.Discard}, "?"); got != want || err != nil {
			t.Errorf("confirm(%q) = %v, %v, want %v", input, got, err, want)
		}
	}
}

func TestPack(t *testing.T) {
	compress := func(program string) string {
		var b strings.Builder
		w := gzip.NewWriter(&b)
		_, _ = io.WriteString(w, program)
		_ = w.Close()
		return b.String()
	}
	header := "\x7fELF" + strings.Repeat("\x00", 14)
	code, err := pack(compress(header + "\xb7\x00"))
	if err != nil || code.Architecture != "arm64" {
		t.Fatalf("pack = %+v, %v, want code for arm64", code.Code, err)
	}
	archive, err := zip.NewReader(bytes.NewReader(code.zip), int64(len(code.zip)))
	if err != nil || archive.File[0].Name != "bootstrap" || archive.File[0].Mode() != 0o755 {
		t.Errorf("the zip file lacks a bootstrap of mode 0755: %v", err)
	}
	for compressed, want := range map[string]string{"": "make install", compress(header + "\xf3\x00"): "Lambda does not have", "text": "failed to unpack"} {
		if _, err := pack(compressed); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// CloudFormation may still show the status of the last change when a new one begins, pages its events, and reports
// cancelled resources as failed.
func TestWatcherNamesTheCause(t *testing.T) {
	event := func(id, kind, status, reason string) string {
		return fmt.Sprintf("<member><EventId>%[1]s%[3]s</EventId><LogicalResourceId>%[1]s</LogicalResourceId><ResourceType>%[2]s</ResourceType>"+
			"<ResourceStatus>%[3]s</ResourceStatus><ResourceStatusReason>%[4]s</ResourceStatusReason></member>", id, kind, status, reason)
	}
	const stack = "AWS::CloudFormation::Stack"
	history := []string{event("Old", "AWS::SQS::Queue", "UPDATE_FAILED", "long ago"), event("Relay", stack, "UPDATE_COMPLETE", "")}
	steps := []struct{ status, event string }{
		{"UPDATE_COMPLETE", ""},
		{"UPDATE_IN_PROGRESS", event("Relay", stack, "UPDATE_IN_PROGRESS", "")},
		{"UPDATE_IN_PROGRESS", event("Stage", "AWS::ApiGatewayV2::Stage", "UPDATE_FAILED", "no logging role")},
		{"UPDATE_IN_PROGRESS", event("Message", "AWS::Lambda::Function", "UPDATE_FAILED", "Resource update cancelled")},
		{"UPDATE_ROLLBACK_COMPLETE", event("Relay", stack, "UPDATE_ROLLBACK_COMPLETE", "")},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		action := r.FormValue("Action")
		var result string
		if action == "DescribeStacks" {
			result = "<Stacks><member><StackStatus>" + steps[0].status + "</StackStatus></member></Stacks>"
			if steps[0].event != "" {
				history = append(history, steps[0].event)
			}
			steps = steps[1:]
		} else {
			next := len(history) - 1
			_, _ = fmt.Sscan(r.FormValue("NextToken"), &next)
			result = fmt.Sprintf("<StackEvents>%s</StackEvents><NextToken>%d</NextToken>", history[next], next-1)
		}
		fmt.Fprintf(w, "<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, result)
	}))
	defer server.Close()
	var out strings.Builder
	place := &target{env: cli.Env{Stdout: &out}, stacks: cloudformation.New(cloudformation.Options{Region: "eu-west-1", BaseEndpoint: aws.String(server.URL)})}
	w, err := place.watch(t.Context(), "id")
	if err != nil {
		t.Fatal(err)
	}
	const want = "the stack has ended in UPDATE_ROLLBACK_COMPLETE:\n  Stage (AWS::ApiGatewayV2::Stage): no logging role\nThe relay runs as it did before. Fix the cause and deploy again."
	if err := w.expect(t.Context(), types.StackStatusUpdateComplete); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if got := out.String(); !strings.HasPrefix(got, "Updating the stack: 0 resources") || !strings.Contains(got, "Rolling back:") {
		t.Errorf("want the progress of this change, got\n%s", got)
	}
}
