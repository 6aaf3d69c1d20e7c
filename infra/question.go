//go:build cdk

package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"blindpost/internal/aws/awsstack"
	declared "blindpost/shared/settings"
)

// This file has the question of `make deploy`: whether a new relay is private or public. The app asks it, because only
// the app knows the merged context, the stack's name and the region.

// attendedPrefix begins the value of deployingKey if `make deploy` runs in a terminal, outside CI and without --yes.
// The value of --require-approval follows, if there is one.
const attendedPrefix = "attended:"

// maxWrongAnswers ends the question for a program that answers "y" to everything.
const maxWrongAnswers = 20

// attendant is the person who runs `make deploy`.
type attendant struct {
	terminal io.ReadWriter
	project  string // the path of the cdk.json that keeps the answer
}

// findAttendant returns nil if the deployment must not wait for an answer.
func findAttendant(cdkContext map[string]any) *attendant {
	if !isAttended(cdkContext, projectFile, userFile()) {
		return nil
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR, 0) // the CDK gives an app no standard input
	if err != nil {
		return nil
	}
	return &attendant{terminal: terminal, project: projectFile}
}

// isAttended reports whether `make deploy` runs in a terminal with the CDK's approval on. The CDK then waits for a person
// before it creates a stack, so no unattended job gets this far.
func isAttended(cdkContext map[string]any, project, user string) bool {
	flag, inTerminal := strings.CutPrefix(fmt.Sprint(cdkContext[deployingKey]), attendedPrefix)
	approval := cmp.Or(flag, configurationIn(project).RequireApproval, configurationIn(user).RequireApproval)
	return inTerminal && approval != "never" && approval != "destructive" // a new stack destroys nothing
}

// isOpenByDefault reports whether the relay would admit anybody, although no setting says so.
func (s *settings) isOpenByDefault() bool {
	return !slices.Contains(s.named, declared.Personal.Name) && !s.IsSet(declared.Admission)
}

// chooseAccess asks "private or public", and applies the answer. unread is why the deployed stack could not be read, or
// nil if there is none.
func (s *settings) chooseAccess(person *attendant, unread error) error {
	missing := []string{declared.Personal.Name}
	if !slices.Contains(s.named, declared.Brake.Name) {
		missing = append(missing, declared.Brake.Name)
	}
	fmt.Fprint(person.terminal, s.describeChoices(missing, unread))
	private, err := askIfPrivate(person.terminal)
	if err != nil || !private {
		// The answer "public" is not written. A named key wins over a deployed stack's value, so "personal": false
		// would open any private stack of the same clone.
		return err
	}
	values := map[string]string{}
	for _, name := range missing {
		values[name] = "true"
		if err := s.keep(name, "true"); err != nil {
			return err
		}
	}
	lines := contextLines(missing, values)
	if err := enableInProject(person.project, missing); err != nil {
		return fmt.Errorf("nothing was deployed, because cdk.json could not be changed: %w\n"+
			"Paste these lines %s, and run make deploy again:\n%s", err, pastePlace, lines)
	}
	fmt.Fprintf(person.terminal, "Added %s to cdk.json.\n"+
		"That applies to every stack that you deploy from this clone. Commit the file,\n"+
		"so that your team and your pipeline deploy the same relay.\n\n", keyList(missing))
	return nil
}

func keyList(names []string) string {
	var keys []string
	for _, name := range names {
		keys = append(keys, contextKey(name))
	}
	return strings.Join(keys, " and ")
}

func (s *settings) describeChoices(missing []string, unread error) string {
	var text strings.Builder
	fmt.Fprintf(&text, "\nWho may use the relay in the stack %s?\n\n", declared.StackName.Of(s.Values))
	text.WriteString("  private  Only the computers that you admit, and their phones.\n")
	if slices.Contains(missing, declared.Brake.Name) {
		text.WriteString("           A spending brake limits what a flood of requests can cost.\n")
	}
	text.WriteString("  public   Anybody who learns its address, at your cost.\n\n")
	fmt.Fprintf(&text, "If it is public:\n%s\n\n", strings.ReplaceAll(awsstack.WorstCase(s.Values), ". ", ".\n"))
	if unread != nil {
		text.WriteString("The stack cannot be read with a profile that has an mfa_serial. If it exists,\n" +
			"the answer applies to it too. To make an open relay private, ARGS must have\n" +
			guardFlag + ". To keep a public relay without this question,\n" +
			"paste this line " + pastePlace + ":\n" + publicLine + "\n\n")
	}
	return text.String()
}

// askIfPrivate has no default, and no timeout, because it comes after minutes of compiling.
func askIfPrivate(terminal io.ReadWriter) (bool, error) {
	answers := bufio.NewScanner(terminal)
	for range maxWrongAnswers {
		fmt.Fprint(terminal, "Type private or public: ")
		if !answers.Scan() {
			break
		}
		switch strings.ToLower(strings.TrimSpace(answers.Text())) {
		case "private":
			return true, nil
		case "public":
			return false, nil
		}
	}
	fmt.Fprintln(terminal)
	return false, errors.Join(errNoAnswer, answers.Err())
}

var errNoAnswer = errors.New(`nothing was deployed, because the answer must be "private" or "public". ` +
	`To deploy without this question, set blindpost:personal to true or false`)
