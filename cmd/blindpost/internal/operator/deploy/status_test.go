//go:build !noaws

package deploy

import (
	"fmt"
	"testing"

	"blindpost/internal/awsstack"
)

func TestStatusSaysWhoIsAdmitted(t *testing.T) {
	const (
		recorded = `{"Metadata": {"Blindpost": {"Settings": {%s}}}}`
		old      = `{"Resources": {"Message": {"Properties": {"Environment": {"Variables": {%s}}}}}}`
	)
	for _, c := range []struct{ layout, members, want string }{
		{recorded, ``, "open to anybody"},
		{recorded, `"brake": "true"`, "open to anybody"},
		{recorded, `"personal": "true"`, "private"},
		{recorded, `"personal": "true", "admission": "open"`, "open to anybody"},
		{recorded, `"admission": "skald=ask"`, "open to anybody for Agentknock and Aelos; private for Skald"},
		{old, `"BLINDPOST_ADMISSION": "list"`, "private"},
		{old, ``, ""},
	} {
		template := fmt.Sprintf(c.layout, c.members)
		if got := describeAccess(awsstack.RecordOf(template)); got != c.want {
			t.Errorf("describeAccess(%s) = %q, want %q", template, got, c.want)
		}
	}
}
