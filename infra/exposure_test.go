//go:build cdk

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"blindpost/internal/aws/awsstack"
)

func accountWith(deployed string) *mockAccount {
	return &mockAccount{record: awsstack.Record{Settings: settingsOf(deployed)}}
}

// warningAbout returns the warning that contains a text, or "".
func warningAbout(s *settings, text string) string {
	for _, warning := range s.warnings {
		if strings.Contains(warning, text) {
			return warning
		}
	}
	return ""
}

func TestWarningOfAnUnprotectedRelay(t *testing.T) {
	empty := &mockAccount{getTemplate: noStack}
	for name, c := range map[string]struct {
		account *mockAccount
		context string
		want    string // a pattern for the whole warning
	}{
		"a first deployment": {empty, "", `.* 33110 USD.* cdk.json.*"blindpost:personal": true.*"blindpost:brake": true.*`},
		"a lower throttle":   {empty, "throttle-rate=20", `.* 20 frames a second could cost \d{4} USD.*`},
		"an unread stack":    {&mockAccount{readerRole: "another"}, "", ".* USD.*"},
		"the brake removed":  {accountWith("brake=true"), "brake=", ".* USD.*"},
		"an empty value":     {empty, "personal=", ".* USD.*"},
		"opened by one":      {accountWith("personal=true"), "personal=", ".* USD.*"},
		"public by choice":   {empty, "personal=false", ""},
		"private":            {empty, "personal=true", ""},
		"braked":             {empty, "brake=true", ""},
		"closed":             {empty, "admission=list", ""},
		"already open":       {accountWith(""), "", ""},
	} {
		c.account.serve(t)
		for command, s := range resolveBothWays(t, contextOf(c.context)) {
			if got := warningAbout(s, "open to anybody"); !regexp.MustCompile("(?s)^" + c.want + "$").MatchString(got) {
				t.Errorf("%s: %s warns %q, want %q", name, command, got, c.want)
			}
		}
	}
}

func TestWarningOfARestrictedRelay(t *testing.T) {
	key := regexp.MustCompile(`"blindpost:(.+)": "(.*)"`)
	for name, c := range map[string]struct {
		account       *mockAccount
		context, want string
	}{
		"keys of another stack": {accountWith(""), privateRelay, privateRelay},
		"closed":                {accountWith(""), "admission=skald=ask", "admission=skald=ask"},
		"open with a brake":     {accountWith("brake=true"), privateRelay, "personal=true"},
		"personal but open":     {accountWith("personal=true admission=open"), "personal=true admission=ask", "admission=ask"},
		"still open":            {accountWith(""), "personal=false brake=false admission=open", ""},
		"still partly closed":   {accountWith("admission=aelos=list"), "admission=aelos=ask", ""},
		"already private":       {accountWith("personal=true"), privateRelay, ""},
		"a first deployment":    {&mockAccount{getTemplate: noStack}, privateRelay, ""},
	} {
		c.account.serve(t)
		for command, s := range resolveBothWays(t, contextOf(c.context)) {
			var named []string
			for _, match := range key.FindAllStringSubmatch(warningAbout(s, "restricts"), -1) {
				named = append(named, match[1]+"="+match[2])
			}
			if got := strings.Join(named, " "); got != c.want {
				t.Errorf("%s: %s warns of %q, want %q", name, command, got, c.want)
			}
		}
	}
}

func TestDocumentedKeysMakeAPrivateRelay(t *testing.T) {
	block := regexp.MustCompile("```json\n(\"blindpost:personal\"[^`]*)```")
	for _, name := range []string{"../README.md", "../docs/relay/aws.md", "../docs/relay/aws-troubleshooting.md"} {
		page, err := os.ReadFile(name)
		keys := block.FindSubmatch(page)
		if keys == nil {
			t.Fatalf("%s has no block with the keys (%v)", name, err)
		}
		var cdkContext map[string]any
		if err := json.Unmarshal([]byte("{"+string(keys[1])+`"@aws-cdk/some:flag": true}`), &cdkContext); err != nil {
			t.Fatalf("the keys of %s do not fit at the top of a context: %v", name, err)
		}
		s, err := readContext(cdkContext)
		if err != nil {
			t.Fatal(err)
		}
		wantPrivate(t, s)
	}
}

func TestPrintedKeysCanBePasted(t *testing.T) {
	account := accountWith(privateRelay + " push-title=<\"\U000e0067>") // Go and JSON escape that part of a flag differently
	account.serve(t)
	_, _, refusal := deployTyping(t, "", "", "")
	plain, err := resolveSettings(t.Context(), nil, sampleTarget, sampleVersion, nil)
	if err != nil {
		t.Fatal(err)
	}
	(&mockAccount{getTemplate: noStack}).serve(t)
	_, _, readOnly := deployTyping(t, "private\n", "", writeTemp(t, emptyProject, 0o400))
	first := resolveBothWays(t, nil)["cdk deploy"]
	(&mockAccount{readerRole: "another"}).serve(t)
	unread := resolveBothWays(t, nil)["cdk deploy"]

	keys := regexp.MustCompile(`(?m)^ +"blindpost:.*|"blindpost:\S+ [^ \n\x60]+`)
	for _, message := range []string{
		fmt.Sprint(refusal), fmt.Sprint(readOnly), plain.notes[0], warningAbout(plain, "reverts"), warningAbout(first, "open to anybody"),
		warningAbout(unread, "CloudFormation refuses"), first.describeChoices(nil, errNeedsMFA), first.admissionAdvice(),
	} {
		pasted := strings.Join(keys.FindAllString(message, -1), "\n")
		isValid := json.Valid([]byte("{" + pasted + `"@aws-cdk/some:flag": true}`))
		if pasted == "" || !isValid || !strings.Contains(message, `at the top of "context" in cdk.json`) {
			t.Errorf("the message is %q, want keys that fit at the top of a context, and that place named", message)
		}
	}
}

// The last of two equal keys wins, so a line that is pasted at the top loses to one that cdk.json has already.
func TestAdviceToPasteMentionsOtherValues(t *testing.T) {
	(&mockAccount{getTemplate: noStack}).serve(t)
	open := resolveBothWays(t, contextOf("admission=open"))["cdk deploy"]
	(&mockAccount{readerRole: "another"}).serve(t)
	unbraked := resolveBothWays(t, contextOf("brake=false"))["cdk deploy"]
	for _, message := range []string{
		open.admissionAdvice(), warningAbout(unbraked, "open to anybody"), warningAbout(unbraked, "CloudFormation refuses"),
	} {
		if !strings.Contains(message, "any other value") {
			t.Errorf("the message is %q, want the advice to remove any other value", message)
		}
	}
}

// A computer that has paired at an open relay is not admitted by name, and a closed relay refuses it after an expiry.
func TestAdviceToCloseARelaySaysToAdmitItsComputers(t *testing.T) {
	advice := readKeys(t, nil).admissionAdvice()
	if !strings.Contains(advice, "`blindpost admin --aws Blindpost admit ID`") || !strings.Contains(advice, "90 days") {
		t.Errorf("the advice is %q, want the command that keeps a computer beyond 90 days", advice)
	}
}
