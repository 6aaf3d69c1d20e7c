//go:build !noaws

package deploy

import (
	"fmt"
	"strings"
	"testing"

	"blindpost/internal/aws/awsstack"
	"blindpost/shared/lambda/brake"
)

func TestStatusSaysWhoIsAdmitted(t *testing.T) {
	const (
		recorded = `{"Metadata": {"Blindpost": {"Settings": {%s}}}}`
		today    = `{"Metadata": {"Blindpost": {"Format": 1, "Settings": {%s}}}}`
		old      = `{"Resources": {"Message": {"Properties": {"Environment": {"Variables": {%s}}}}}}`
	)
	for _, c := range []struct{ layout, members, want string }{
		{recorded, ``, "open to anybody"},
		{recorded, `"brake": "true"`, "open to anybody"},
		{recorded, `"personal": "true"`, "private"},
		{recorded, `"personal": "true", "admission": "open"`, "open to anybody"},
		{recorded, `"admission": "skald=ask"`, "open to anybody for Agentknock; private for Skald"},
		{recorded, `"admission": "Skald=ask, agentknock=list"`, "private"},
		{today, `"admission": "ask,aelos=open"`, "private"},
		{today, `"personal": "false", "admission": "open"`, "open to anybody"},
		{old, `"BLINDPOST_ADMISSION": "list"`, "private"},
		{old, ``, ""},
	} {
		template := fmt.Sprintf(c.layout, c.members)
		if got := describeAccess(awsstack.RecordOf(template)); got != c.want {
			t.Errorf("describeAccess(%s) = %q, want %q", template, got, c.want)
		}
	}
}

func TestStatusWarnsOfABrakeThatCannotClose(t *testing.T) {
	const refused = "failed to read the throttle of the API a1: AccessDeniedException" // as every release stores it
	for _, c := range []struct {
		brake         brake.State
		warns, blocks bool
	}{
		{brake: brake.State{On: true}},
		{brake: brake.State{On: true, Denial: "AccessDeniedException"}, warns: true},
		{brake: brake.State{On: true, Engaged: true, Failure: refused}, warns: true},
		{brake: brake.State{On: true, Engaged: true, Failure: "failed to send the mail"}, blocks: true},
	} {
		advice := new(target).brakeAdvice(c.brake)
		if strings.Contains(advice, "apigateway:PATCH") != c.warns || strings.Contains(advice, "blocks your own") != c.blocks {
			t.Errorf("brakeAdvice(%+v) = %q, want a warning: %t, and that it blocks: %t", c.brake, advice, c.warns, c.blocks)
		}
	}
}
