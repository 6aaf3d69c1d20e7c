//go:build !noaws

package deploy

import (
	"context"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/access"
	"blindpost/cmd/blindpost/internal/operator/doctor"
	"blindpost/internal/aws/awsstack"
	"blindpost/shared/settings"
)

// status prints the state of the stack, which may be one deployed with the CDK. It fails unless the
// stack's last change has succeeded.
func (t *target) status(ctx context.Context) error {
	d, err := t.find(ctx)
	if err != nil {
		return err
	}
	if d == nil {
		return t.missing()
	}
	by := "the CDK, or another tool"
	if d.ByCommand {
		by = "blindpost aws deploy"
	}
	accessLog := ""
	if d.ByCommand && d.Settings[settings.AccessLog.Name] != "" && !d.AccessLog {
		accessLog = "off; the next deployment tries to turn it on"
	}
	var whoMayUse, sweeper, sweeperAdvice, brake, brakeAdvice, offender string
	if !onlyDeletable(d.StackStatus) && d.output("TableName") != "" {
		whoMayUse = describeAccess(d.Record)
		relay := doctor.OpenStack(t.login, t.name)
		sweeper, sweeperAdvice = t.sweeperStatus(ctx, relay)
		brake, brakeAdvice = t.brakeStatus(ctx, d, relay)
		offender, _ = relay.LastOffender(ctx) // the sweeper's line reports a table that cannot be read
	}
	for _, line := range [][2]string{
		{"stack", t.name}, {"account", t.account}, {"region", t.region}, {"state", string(d.StackStatus)}, {"managed by", by},
		{"version", d.Version}, {"relay", d.output("Url")}, {"web app", d.output("AppUrl")}, {"table", d.output("TableName")},
		{"access", whoMayUse}, {"sweeper", sweeper}, {"brake", brake}, {"offender", offender}, {"access log", accessLog},
	} {
		if line[1] != "" {
			const column = 12
			value := strings.Join(terminal.Wrap(line[1], lineWidth-column), "\n"+strings.Repeat(" ", column))
			t.printf("%-*s%s", column, line[0], value)
		}
	}
	t.printf("")
	if lines := changes(nil, d.Settings); lines != nil {
		t.printf("Settings:\n%s\n", strings.Join(lines, "\n"))
	}
	for _, text := range []string{d.output("FloodCost"), sweeperAdvice, brakeAdvice} {
		if text != "" {
			t.paragraph("%s", text)
		}
	}
	switch {
	case d.StackStatus == types.StackStatusCreateComplete || d.StackStatus == types.StackStatusUpdateComplete:
		t.printf("To test the relay:\n%s", t.command("verify"))
		return nil
	case inProgress(d.StackStatus):
		return fmt.Errorf("the stack is being changed: %s", d.StackStatus)
	}
	events, err := t.eventsUntil(ctx, *d.StackId, beginsChange)
	if err != nil {
		return failure("read the events of the stack", err)
	}
	reasons := causes(d.Stack, events)
	text := strings.Join(append([]string{string(d.StackStatus)}, reasons...), "\n  ")
	if d.ByCommand {
		text += "\n" + t.adviceAfter(d.StackStatus, reasons)
	}
	return fmt.Errorf("the last change has ended in %s", text)
}

// describeAccess says who may use a relay. It returns "" if the record does not tell.
func describeAccess(r awsstack.Record) string {
	if !r.Complete && r.Settings[settings.Admission.Name] == "" {
		return ""
	}
	return access.Describe(awsstack.ProtocolsByAccess(r.Settings))
}

func (t *target) sweeperStatus(ctx context.Context, relay *doctor.Stack) (line, advice string) {
	line, advice, command := relay.SweeperStatus(ctx)
	if command != "" {
		advice += "\n" + t.awsCommand(command)
	}
	return line, advice
}

// beginsChange is true for the first event of a creation, update or deletion, and not of a rollback.
func beginsChange(e types.StackEvent) bool {
	switch e.ResourceStatus {
	case types.ResourceStatusCreateInProgress, types.ResourceStatusUpdateInProgress, types.ResourceStatusDeleteInProgress:
		return ofStack(e)
	default:
		return false
	}
}
