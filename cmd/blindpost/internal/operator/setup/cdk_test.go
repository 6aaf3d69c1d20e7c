//go:build linux && !noaws

package setup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// cdkStack is a stack of the CDK as CloudFormation shows it.
type cdkStack struct {
	status            string // "" is CREATE_COMPLETE
	outputs, settings map[string]string
	unreadable        bool
}

// stackAt returns a running stack whose relay is at an address of this machine.
func stackAt(address string, settings map[string]string) cdkStack {
	return cdkStack{settings: settings, outputs: map[string]string{
		"ApiUrl": "wss://" + address + "/v1/ws", "AppUrl": "https://" + address + "/app/", "MessageFunction": "Message",
	}}
}

// mockStack answers as an account whose credentials may read one stack, and nothing else. `make test-deploy` covers an
// admission that succeeds.
func (m *machine) mockStack(s cdkStack) {
	aws := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		action := r.FormValue("Action")
		answer := func(result string) {
			fmt.Fprintf(w, "<%sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", action, result)
		}
		switch {
		case action == "GetCallerIdentity":
			answer("<Account>123456789012</Account><Arn>arn:aws:iam::123456789012:user/test</Arn>")
		case s.unreadable || action == "ListStackResources":
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>User is not authorized to perform: cloudformation:%s</Message></Error></ErrorResponse>", action)
		case action == "DescribeStacks":
			var outputs string
			for name, value := range s.outputs {
				outputs += fmt.Sprintf("<member><OutputKey>%s</OutputKey><OutputValue>%s</OutputValue></member>", name, value)
			}
			answer(fmt.Sprintf("<Stacks><member><StackStatus>%s</StackStatus><Outputs>%s</Outputs></member></Stacks>", cmp.Or(s.status, "CREATE_COMPLETE"), outputs))
		case action == "GetTemplate":
			record := map[string]any{"Version": "v0.10.0", "Settings": s.settings}
			answer("<TemplateBody>" + html.EscapeString(string(must(json.Marshal(map[string]any{"Metadata": map[string]any{"Blindpost": record}})))) + "</TemplateBody>")
		default:
			m.t.Errorf("unexpected request to AWS: %s %s %s", r.Method, r.URL.Path, action)
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	m.t.Cleanup(aws.Close)
	m.env = append(m.env, "AWS_ENDPOINT_URL="+aws.URL, "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_REGION=eu-north-1")
}

var private = map[string]string{"personal": "true"}

func TestStackOfTheCDKThatCannotBeUsed(t *testing.T) {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	running := stackAt(port.Reserve(t), private)
	setup := []string{"setup", "--on", "aws", "--yes"}
	for status, advice := range map[string]string{"CREATE_IN_PROGRESS": "Wait until", "REVIEW_IN_PROGRESS": "wait until", "ROLLBACK_COMPLETE": "make deploy"} {
		m.mockStack(cdkStack{status: status})
		m.start(setup...).Ends(1).Says(advice).Omits("was not deployed by this command")
	}
	m.mockStack(cdkStack{unreadable: true})
	m.start(setup...).Ends(1).Says("assume its roles", "admin --aws Blindpost admit", "PairCommand", "lack cloudformation:DescribeStacks")

	m.mockStack(running)
	m.start(append(setup, "--set", "log-level=debug")...).Ends(1).Says("was not deployed by this command", "without --set")
	m.start(append(setup, "--budget-email", "you@example.org")...).Ends(1).Says("was not deployed by this command")
	delete(running.outputs, "AppUrl")
	m.start(setup...).Ends(2).Says("serves no web app", "give --app-url")
}

func TestOpenStackOfTheCDK(t *testing.T) {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	address := port.Reserve(t)
	m.serve(address)
	m.mockStack(stackAt(address, nil))
	declined := m.startInTerminal("setup", "--on", "aws")
	declined.Answer(`Anybody who learns its address[\s\S]*Use that relay`, "n")
	fits(t, declined.Ends(1).Shows("expires after 90 days", "blindpost admin --aws Blindpost admit ID").Omits("budget"))

	first := m.start("setup", "--on", "aws", "--yes", "--name", "mine", "--app-url", "https://app.example.org/")
	m.scan(first).Wake()
	first.Ends(0).Shows("https://app.example.org/#pair=", "Blindpost is ready").Omits("is admitted", "admits only")

	// The phone has paired at the stack's domain, and not at API Gateway's address.
	withDomain := stackAt(port.Reserve(t), nil)
	withDomain.outputs["Url"] = "wss://" + address
	m.mockStack(withDomain)
	second := m.start("setup", "--on", "aws", "--yes", "--no-test", "--add-phone")
	m.scan(second)
	second.Ends(0).Shows("https://app.example.org/#pair=")

	m.mockStack(stackAt(port.Reserve(t), private))
	moving := m.startInTerminal("setup", "--on", "aws")
	moving.Answer("Remove them", "n")
	moving.Ends(1).Omits("Admit this computer")
	m.start("phones").Ends(0).Says("mine")
}

func TestStackOfTheCDKPairsAtItsDomain(t *testing.T) {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	domain := port.Reserve(t)
	m.serve(domain)
	stack := stackAt(port.Reserve(t), map[string]string{"domain": "relay.example.org", "edge": "true", "app": "false"})
	stack.outputs["Url"] = "wss://" + domain // nothing listens at API Gateway's address
	delete(stack.outputs, "AppUrl")
	m.mockStack(stack)
	setup := m.start("setup", "--on", "aws", "--yes", "--no-test", "--app-url", "https://app.example.org/")
	m.scan(setup)
	setup.Ends(0).Shows("https://app.example.org/#pair=")
}

func TestStackOfTheCDKWithoutThePermissionToAdmit(t *testing.T) {
	t.Parallel()
	m := newMachine(t, rig.NewCertificate(t))
	address := port.Reserve(t)
	m.serve(address, "--admission", "list")
	m.mockStack(stackAt(address, private))
	refused := m.startInTerminal("setup", "--on", "aws")
	refused.Answer("Admit this computer", "y")
	refused.Ends(1).Says("lack cloudformation:ListStackResources", `admin --aws Blindpost admit \\ skald/`).Omits("phone at hand")
	if text := refused.Output.String(); !strings.Contains(text, "blindpost setup: failed to admit this computer: failed to read the stack\r\n    Blindpost") {
		t.Errorf("the error is wrapped twice:\n%s", text)
	}
}
