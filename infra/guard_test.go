//go:build cdk

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/assertions"
)

// guardOf describes the guard that settings get, as its default and its allowed values.
func guardOf(t *testing.T, s *settings) string {
	t.Helper()
	stack := awscdk.NewStack(awscdk.NewApp(&awscdk.AppProps{Outdir: str(t.TempDir())}), str("Guard"), nil)
	awscdk.NewCfnWaitConditionHandle(stack, str("Resource"), nil) // a template needs one
	(&relayStack{Stack: stack, settings: s}).newGuard()
	var template struct {
		Parameters map[string]struct {
			Default       string
			AllowedValues []string
		}
	}
	if err := json.Unmarshal(indented(t, assertions.Template_FromStack(stack, nil).ToJSON()), &template); err != nil {
		t.Fatal(err)
	}
	guard, ok := template.Parameters["WasPrivate"]
	if !ok {
		return ""
	}
	return fmt.Sprintf("%s of %v", guard.Default, guard.AllowedValues)
}

func TestGuardOfAPrivateRelay(t *testing.T) {
	const (
		marks   = "yes of [yes no]"
		refuses = "no of [no]"
	)
	unread := &mockAccount{readerRole: "another"}
	for name, c := range map[string]struct {
		account       *mockAccount
		context, want string
	}{
		"unread":           {unread, "", refuses},
		"only braked":      {unread, "brake=true", refuses},
		"private":          {unread, "personal=true", marks},
		"partly closed":    {unread, "admission=skald=ask", marks},
		"public by choice": {unread, "personal=false", ""},
		"open by choice":   {unread, "admission=open", ""},
		"inherited":        {accountWith(privateRelay), "", marks},
		"known to be open": {accountWith(""), "", ""},
		"known to be new":  {&mockAccount{getTemplate: noStack}, "", ""},
	} {
		c.account.serve(t)
		s, err := resolveSettings(t.Context(), contextOf(c.context), sampleTarget, sampleVersion, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := guardOf(t, s); got != c.want || mentions(s.warnings, "error about the parameter WasPrivate") != (c.want == refuses) {
			t.Errorf("%s: the guard is %q with the warnings %q, want %q, and a warning only of a refusal", name, got, s.warnings, c.want)
		}
	}
}

// The CDK skips a deployment that changes only parameters. With any other difference, an open relay that is deployed again
// unchanged, but unread, would store "no", which keeps its guard off when it becomes private. This holds for a stack without
// kept settings, because only a deployment that reads the stack can keep those.
func TestReadingTheStackChangesOnlyTheGuard(t *testing.T) {
	sectionsWith := func(account *mockAccount) (sections map[string]json.RawMessage) {
		account.serve(t)
		s := resolveBothWays(t, nil)["cdk deploy"]
		if err := json.Unmarshal([]byte(synthSettings(t, newTestApp(t, nil), nil, s).template.text), &sections); err != nil {
			t.Fatal(err)
		}
		return sections
	}
	read := sectionsWith(accountWith(""))
	for name, unread := range sectionsWith(&mockAccount{readerRole: "another"}) {
		hasGuard := name == "Parameters" || name == "Rules"
		if differs := string(unread) != string(read[name]); differs != hasGuard {
			t.Errorf("the section %s depends on whether the stack was read: %v, want %v", name, differs, hasGuard)
		}
	}
}

// No advice can know what the stack will have stored by the time that it is followed.
func TestAdviceOnClosingNamesTheFlag(t *testing.T) {
	(&mockAccount{getTemplate: noStack}).serve(t)
	first := resolveBothWays(t, nil)["cdk deploy"]
	(&mockAccount{readerRole: "another"}).serve(t)
	unread := resolveBothWays(t, nil)["cdk deploy"]
	for _, advice := range []string{
		first.admissionAdvice(), warningAbout(first, "open to anybody"), first.describeChoices(nil, errNeedsMFA),
		unread.admissionAdvice(), warningAbout(unread, "open to anybody"),
	} {
		if !strings.Contains(advice, "--parameters WasPrivate=yes") {
			t.Errorf("the advice is %q, want --parameters WasPrivate=yes in it", advice)
		}
	}
}

func TestUnreadStackWithoutKeysGetsOneWarning(t *testing.T) {
	for name, c := range map[string]struct {
		account        *mockAccount
		context, cause string
		advisesProfile bool
	}{
		"denied":      {&mockAccount{readerRole: "another"}, "", "failed to assume the role", true},
		"only braked": {&mockAccount{readerRole: "another"}, "brake=true", "failed to assume the role", true},
		"imported":    {&mockAccount{getTemplate: templateInYAML, status: "IMPORT_COMPLETE"}, "", "not JSON", false},
	} {
		c.account.serve(t)
		for command, s := range resolveBothWays(t, contextOf(c.context)) {
			if len(s.warnings) != 1 {
				t.Errorf("%s: %s warns %q, want one warning", name, command, s.warnings)
				continue
			}
			warning := s.warnings[0]
			for _, text := range []string{c.cause, "CloudFormation refuses", "open to anybody", privateLines, publicLine, "--parameters WasPrivate=yes"} {
				if n := strings.Count(warning, text); n != 1 {
					t.Errorf("%s: %s warns %q, with %q %d times, want once", name, command, warning, text, n)
				}
			}
			if got := strings.Contains(warning, "AWS_PROFILE"); got != c.advisesProfile {
				t.Errorf("%s: %s advises AWS_PROFILE: %v, want %v", name, command, got, c.advisesProfile)
			}
		}
	}
}

func TestSynthesisWithoutAnAccountIsGuarded(t *testing.T) {
	s, err := resolveSettings(t.Context(), nil, target{}, sampleVersion, nil)
	if err != nil || !s.mayOpenByAccident {
		t.Errorf("resolveSettings = %+v, %v, want settings with the guard", s, err)
	}
}

func TestAnswerPublicPassesTheGuard(t *testing.T) {
	(&mockAccount{}).serve(t)
	useProfiles(t, roleProfile+"mfa_serial = arn:aws:iam::123456789012:mfa/test\n")
	s, _, err := deployTyping(t, "public\n", "", "")
	if err != nil || s.mayOpenByAccident {
		t.Errorf("resolveSettings = %+v, %v, want settings without the guard", s, err)
	}
}

func TestSAMGetsNoGuard(t *testing.T) {
	deployed := synth(t, "everything", everything).template.text
	if !strings.Contains(deployed, `{"Ref":"WasPrivate"}`) {
		t.Error("the template of a private relay does not refer to WasPrivate")
	}
	if local, err := samTemplate([]byte(deployed), samCode{}); err != nil || strings.Contains(string(local), "WasPrivate") {
		t.Errorf("samTemplate has failed (%v), or has kept WasPrivate", err)
	}
}

func TestSAMGetsNoAdviceOnTheGuard(t *testing.T) {
	deployed := indented(t, map[string]any{"Outputs": map[string]any{"UsageStep2": map[string]any{"Value": guardFlag}}})
	if local, err := samTemplate(deployed, samCode{}); err != nil || strings.Contains(string(local), "WasPrivate") {
		t.Errorf("samTemplate = %s, %v, want a template that does not mention WasPrivate", local, err)
	}
}

func templateInYAML(w http.ResponseWriter, _ *http.Request) {
	fmt.Fprint(w, "<GetTemplateResponse><GetTemplateResult><TemplateBody>Resources: {}</TemplateBody></GetTemplateResult></GetTemplateResponse>")
}

// `cdk import` leaves a template in YAML, from which the app learns nothing.
func TestTemplateInYAMLIsGuarded(t *testing.T) {
	for status, want := range map[string]bool{"IMPORT_COMPLETE": true, "ROLLBACK_COMPLETE": false} {
		(&mockAccount{getTemplate: templateInYAML, status: status, loggingRole: "arn:aws:iam::123456789012:role/Blindpost-ApiLoggingRole1A2B3C4D-x"}).serve(t)
		for command, s := range resolveBothWays(t, nil) {
			if s.mayOpenByAccident != want {
				t.Errorf("%s: %s has the guard: %v, want %v", status, command, s.mayOpenByAccident, want)
			}
			if want && mentions(s.notes, "logging role") {
				t.Errorf("%s: %s notes %q, want the stack to go on owning its role", status, command, s.notes)
			}
		}
	}
}
