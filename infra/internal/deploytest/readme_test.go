//go:build others && linux

package deploytest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/internal/test/harness"
)

// byReadme follows the README's section "Deploy" on a terminal to an approved request. It types only the commands of that
// section, and those that they print. Its region has no budgets.
func byReadme(t *testing.T, e *emulator) {
	readme := readSection(t, "README.md", "Deploy")
	p := newPhone(t, e)
	u := newDeployer(t, e, p)

	lines := strings.Split(readme.find("(?s)```sh\n(.*?)\n```"), "\n")
	if len(lines) != 2 {
		t.Fatalf("the README's commands are %q, want the bootstrap and the deployment", lines)
	}
	u.types(e, lines[0]).Ends(0)
	deployment := u.types(e, lines[1])
	deployment.Answer(cdkQuestion, "y")
	deployment.Ends(0, "Admission is closed", "The spending brake holds a flood to about 28 USD").Lacks(appWarning)
	outputs := e.outputs(t, "Blindpost")
	e.wantProtected(t, outputs["TableName"])

	line := deployment.Prints(`(Blindpost\.UsageSetup = .*?)\r?\n`)
	if example := strings.Replace(readme.find("(?s)```text\n(.*?)\n```"), "eu-central-1", e.config.Region, 1); line != example {
		t.Errorf("cdk deploy prints %q, want %q as in the README", line, example)
	}
	// The user's default region need not be the relay's.
	elsewhere := e.in("sa-east-1")
	setup := u.types(elsewhere, outputs["UsageSetup"])
	setup.Answer("Admit this computer", "y")
	setup.Answer("phone at hand", "")
	p.Scan(setup)
	setup.Answer("y or n", "y")
	p.pushes.Take(phoneName)
	setup.Answer("send it a question", "")
	p.approve("", setup)
	setup.Shows("Blindpost is ready")

	// The computer stays admitted through a later deployment, which verifies the relay. On a fast machine, two
	// verifications and three computers would exceed the connections that their one address may open in a minute.
	later := u.types(e, "make deploy ARGS='-c blindpost:budget-email=you@example.org -c blindpost:connections-per-ip=200'")
	later.Answer(cdkQuestion, "y")
	later.Ends(0, "the stack has no budget", allIsWell)
	u.run(0, "daemon", "stop")
	p.pushes.Take(phoneName)
	p.approve(readme.find("`blindpost ask \"(.+?)\"`"), u.paste(elsewhere, u.prefix, readme.find("`(blindpost ask .+?)`")))

	secondComputer(t, e, u.prefix, outputs["PairCommand"])
	withoutPermission(t, e, u.prefix)
}

// secondComputer is refused, asks status, and takes the advice for the other kind of stack.
func secondComputer(t *testing.T, e *emulator, prefix, pairing string) {
	second := newComputer(t, e)
	paste := func(line string) *harness.Process { return second.paste(e.in("sa-east-1"), prefix, line) }
	paste(pairing).Ends(1).Prints(adminAdvice)
	status := paste("blindpost status").Ends(1)
	status.Prints(adminAdvice)
	wrong := paste(status.Prints(`(blindpost aws deploy --admit .+)\n`)).Ends(1, "was not deployed by this command")
	wantNarrow(t, wrong)
	paste(wrong.Prints(adminAdvice)).Ends(0)
	paste(pairing).Expect(harness.LinkPattern)
}

// withoutPermission runs setup with credentials that may not write to the table, before and after somebody else admits.
func withoutPermission(t *testing.T, e *emulator, prefix string) {
	c := newComputer(t, e)
	reading := []string{"cloudformation:Describe*", "cloudformation:Get*", "cloudformation:List*", "lambda:Get*", "dynamodb:GetItem", "dynamodb:Query"}
	policy := encode(t, object{"Version": "2012-10-17", "Statement": []object{{"Effect": "Allow", "Action": reading, "Resource": "*"}}})
	env := append(e.clientEnvironment(e.newUser(t, "reader", policy)), "HOME="+c.home, "PATH="+prefix+"/bin")
	setup := func() *harness.Process {
		return start(t, env, prefix+"/bin/blindpost", "setup", "--on", "aws", "--yes")
	}
	refused := setup().Ends(1, "The credentials lack dynamodb:")
	c.paste(e, prefix, refused.Prints(adminAdvice)).Ends(0)
	setup().Says("admitted already", harness.LinkPattern)
}

// public deploys an open relay, which must name its allowance.
func public(t *testing.T, e *emulator) {
	u := newDeployer(t, e, newPhone(t, e))
	e.bootstrap(t, u.computer)
	const deploy = "make deploy ARGS='--require-approval never --tags team=ops'"
	u.pasteKeys(`"blindpost:personal": false,`)
	u.runs(e, owner, deploy).Ends(2, "Set blindpost:brake-allowance")
	if e.outputs(t, "Blindpost") != nil {
		t.Fatal("the refused deployment has made a stack")
	}

	u.pasteKeys(readSection(t, awsPage, "Choose who may use it").find("(?s)```json\n(.*?)\n```"))
	u.runs(e, owner, deploy).Ends(0, "anybody who learns the address", allIsWell, "setup --on aws --stack Blindpost")
	u.start("setup", "--on", "aws", "--yes").Says("Anybody who learns its address", harness.LinkPattern).Lacks("is admitted")
	e.wantTags(t, "Blindpost", "team=ops")
}

const (
	cdkQuestion = `\(y/n\)`
	nextStep    = `To pair a phone, run: (make .*?)\r?\n`
)

// deployer is somebody with a fresh clone and a terminal.
type deployer struct {
	*computer
	clone, prefix string
	project       string // the clone's cdk.json at the start
}

func newDeployer(t *testing.T, e *emulator, p *phone) *deployer {
	u := &deployer{computer: newComputer(t, e), clone: newClone(t)}
	u.prefix = prepareHome(t, u.home, p)
	var indented bytes.Buffer
	must(t, json.Indent(&indented, []byte(encode(t, harness.CDKProject(t, root))), "", "  "))
	u.project = indented.String()
	must(t, os.WriteFile(filepath.Join(u.clone, "cdk.json"), indented.Bytes(), 0o600))
	return u
}

// types starts a line in the clone, with e's region as the default.
func (u *deployer) types(e *emulator, line string) *harness.Process {
	u.t.Helper()
	return startInTerminal(u.t, u.environment(e, owner), "sh", "-c", `cd "$0" && `+line, u.clone)
}

// runs is types without a terminal or any input.
func (u *deployer) runs(e *emulator, as aws.Credentials, line string) *harness.Process {
	u.t.Helper()
	return start(u.t, u.environment(e, as), "sh", "-c", `cd "$0" && `+line, u.clone).Input("")
}

func (u *deployer) environment(e *emulator, as aws.Credentials) []string {
	own := []string{"GOBIN=" + u.prefix + "/bin", "PATH=" + u.prefix + "/bin:" + os.Getenv("PATH")}
	return slices.Concat(e.clientEnvironment(as), toolEnvironment(u.t, u.home), own)
}

// pasteKeys makes these lines the only settings in the clone's cdk.json.
func (u *deployer) pasteKeys(lines string) {
	u.t.Helper()
	project := strings.Replace(u.project, `"context": {`, `"context": {`+lines, 1)
	must(u.t, os.WriteFile(filepath.Join(u.clone, "cdk.json"), []byte(project), 0o600))
}

// adminAdvice matches a printed `blindpost admin` command, with the line that continues it.
const adminAdvice = `(AWS_REGION=\S+ blindpost admin (?:.*\\\n)*.*)\n`

// paste starts a line in a shell, whose PATH has only the programs below prefix.
func (c *computer) paste(e *emulator, prefix, line string) *harness.Process {
	c.t.Helper()
	return start(c.t, append(e.clientEnvironment(owner), "HOME="+c.home, "PATH="+prefix+"/bin"), "/bin/sh", "-c", line)
}

// prepareHome keeps what the test needs out of the README's commands, and returns the prefix of the user's programs. Its
// npx runs our pinned CDK instead of downloading one. Its settings fit the emulator.
func prepareHome(t *testing.T, home string, p *phone) (prefix string) {
	t.Helper()
	settings := object{"notices": false, "context": object{
		"blindpost:architecture":   hostArchitecture,
		"blindpost:web-push-hosts": p.pushes.Host,
	}}
	must(t, os.WriteFile(filepath.Join(home, ".cdk.json"), []byte(encode(t, settings)), 0o600))
	prefix = filepath.Join(home, ".local")
	must(t, os.MkdirAll(filepath.Join(prefix, "bin"), 0o700))
	npx := fmt.Sprintf("#!/bin/sh\n[ \"${1%%@*}\" = aws-cdk ] && shift && exec '%s' \"$@\"\n", *cdk)
	must(t, os.WriteFile(filepath.Join(prefix, "bin", "npx"), []byte(npx), 0o700))
	return prefix
}

// section is a part of a Markdown page.
type section struct {
	t    *testing.T
	text string
}

func readSection(t *testing.T, file, heading string) section {
	return section{t, section{t, readFile(t, file)}.find(`(?s)\n## ` + heading + `\n(.*?)(?:\n## |$)`)}
}

// find returns the group of the first match.
func (s section) find(pattern string) string {
	s.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(s.text)
	if match == nil {
		s.t.Fatalf("the page has no match for %q in:\n%s", pattern, s.text)
	}
	return match[1]
}

func (e *emulator) wantProtected(t *testing.T, table string) {
	t.Helper()
	if !e.isProtected(t, table) {
		t.Errorf("the table %s has no deletion protection", table)
	}
}

func (e *emulator) isProtected(t *testing.T, table string) bool {
	t.Helper()
	out, err := dynamodb.NewFromConfig(e.config).DescribeTable(t.Context(), &dynamodb.DescribeTableInput{TableName: &table})
	must(t, err)
	return aws.ToBool(out.Table.DeletionProtectionEnabled)
}
