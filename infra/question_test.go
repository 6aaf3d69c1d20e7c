//go:build cdk

package main

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/aws/awsstack"
)

const emptyProject = `{"context": {}}`

func writeTemp(t *testing.T, text string, mode os.FileMode) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), projectFile)
	if err := os.WriteFile(file, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	return file
}

func contentOf(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// deployTyping resolves the settings of `make deploy` for a person who types this, and returns what that person sees.
func deployTyping(t *testing.T, typed, context, project string) (_ *settings, screen string, _ error) {
	var shown strings.Builder
	terminal := struct {
		io.Reader
		io.Writer
	}{strings.NewReader(typed), &shown}
	cdkContext := contextOf(context)
	cdkContext[deployingKey] = attendedPrefix
	s, err := resolveSettings(t.Context(), cdkContext, sampleTarget, sampleVersion, &attendant{terminal, project})
	return s, shown.String(), err
}

func TestAnswersToTheQuestion(t *testing.T) {
	const both = `{"context": {"blindpost:personal": true,"blindpost:brake": true}}`
	const personal = `{"context": {"blindpost:personal": true}}`
	for name, c := range map[string]struct{ typed, context, want, project string }{
		"private":             {"private\n", "", privateRelay, both},
		"public":              {"public\n", "", "", emptyProject},
		"there is no default": {"\ny\np\n Private \r\n", "", privateRelay, both},
		"the brake is off":    {"private\n", "brake=false", "personal=true", personal},
		"the brake is on":     {"private\n", "brake=true", privateRelay, personal},
		"needs the brake":     {"private\n", "brake-allowance=200", privateRelay + " brake-allowance=200", both},
	} {
		(&mockAccount{getTemplate: noStack}).serve(t)
		project := writeTemp(t, emptyProject, 0o600)
		s, screen, err := deployTyping(t, c.typed, c.context, project)
		if err != nil {
			t.Fatalf("%s: resolveSettings = %v, want no error", name, err)
		}
		if got := awsstack.Chosen(s.Values); !maps.Equal(got, settingsOf(c.want)) || s.warnings != nil {
			t.Errorf("%s: the settings are %v with the warnings %q, want %s and none", name, got, s.warnings, c.want)
		}
		if differing := s.Differences(readKeys(t, settingsOf(c.want)).Values); differing != nil {
			t.Errorf("%s: %v differ from the next deployment, which reads cdk.json", name, differing)
		}
		if got := contentOf(t, project); got != c.project {
			t.Errorf("%s: cdk.json is %s, want %s", name, got, c.project)
		}
		if says := strings.Contains(screen, "every stack that you deploy"); says != (c.project != emptyProject) {
			t.Errorf("%s: the screen is %q, want it to tell of exactly the changes", name, screen)
		}
	}
}

func TestNoAnswerDeploysNothing(t *testing.T) {
	(&mockAccount{getTemplate: noStack}).serve(t)
	for _, typed := range []string{"", "\n", strings.Repeat("y\n", 1000)} {
		project := writeTemp(t, emptyProject, 0o600)
		if _, _, err := deployTyping(t, typed, "", project); !errors.Is(err, errNoAnswer) || contentOf(t, project) != emptyProject {
			t.Errorf("after %.9q, resolveSettings = %v and cdk.json is %s, want %v and no change", typed, err, contentOf(t, project), errNoAnswer)
		}
	}
}

func TestProjectThatCannotBeEdited(t *testing.T) {
	(&mockAccount{getTemplate: noStack}).serve(t)
	for _, project := range []string{writeTemp(t, emptyProject, 0o400), writeTemp(t, `{"context": null}`, 0o600), filepath.Join(t.TempDir(), "none")} {
		_, _, err := deployTyping(t, "private\n", "", project)
		if err == nil || !strings.Contains(err.Error(), "\n  \"blindpost:personal\": \"true\",\n  \"blindpost:brake\": \"true\"") {
			t.Errorf("resolveSettings = %v, want an error with the lines to paste", err)
		}
	}
}

func TestWhoIsAsked(t *testing.T) {
	const lookupRole = "arn:aws:iam::123456789012:role/cdk-hnb659fds-lookup-role-123456789012-eu-central-1"
	for name, c := range map[string]struct {
		account          *mockAccount
		context, profile string
		want             bool
	}{
		"no stack":                {account: &mockAccount{getTemplate: noStack}, want: true},
		"through the lookup role": {account: &mockAccount{getTemplate: noStack, readerRole: lookupRole}, want: true},
		"mfa_serial":              {account: &mockAccount{}, profile: roleProfile + "mfa_serial = arn:aws:iam::123456789012:mfa/test\n", want: true},
		"an open stack":           {account: accountWith("")},
		"an unread stack":         {account: &mockAccount{readerRole: "another"}},
		"private already":         {account: &mockAccount{getTemplate: noStack}, context: "personal=true"},
		"public by choice":        {account: &mockAccount{getTemplate: noStack}, context: "personal=false"},
		"closed":                  {account: &mockAccount{getTemplate: noStack}, context: "admission=list"},
		// The answer "private" could not close this one.
		"open by choice": {account: &mockAccount{getTemplate: noStack}, context: "admission=open"},
	} {
		t.Run(name, func(t *testing.T) {
			c.account.serve(t)
			if c.profile != "" {
				useProfiles(t, c.profile)
			}
			_, screen, err := deployTyping(t, "public\n", c.context, writeTemp(t, emptyProject, 0o600))
			if asked := screen != ""; err != nil || asked != c.want {
				t.Errorf("resolveSettings = %v and shows %q, want no error and a question: %v", err, screen, c.want)
			}
		})
	}
}

func TestIsAttended(t *testing.T) {
	const never, broadening = `{"requireApproval": "never"}`, `{"requireApproval": "broadening"}`
	for _, c := range []struct {
		deploying     any
		project, user string
		want          bool
	}{
		{"attended:", "{}", "", true},
		{nil, "{}", "", false},
		{"true", broadening, "", false},
		{"attended:never", broadening, "", false},
		{"attended:", "\ufeff" + never, broadening, false},
		{"attended:destructive", "{}", "", false},
		{"attended:", "{}", never, false},
		{"attended:", broadening, never, true},
		{"attended:any-change", never, never, true},
	} {
		got := isAttended(map[string]any{deployingKey: c.deploying}, writeTemp(t, c.project, 0o600), writeTemp(t, c.user, 0o600))
		if got != c.want {
			t.Errorf("isAttended(%v, %s, %s) = %v, want %v", c.deploying, c.project, c.user, got, c.want)
		}
	}
}
