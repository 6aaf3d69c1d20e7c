//go:build others && linux

package deploytest

import (
	"encoding/json"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/lambda"

	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/admin/control"
)

// callControl sends a request to the function Control or Reader, which must not refuse any id.
func (e *emulator) callControl(t *testing.T, function string, request control.Request) []admin.Group {
	t.Helper()
	out, err := lambda.NewFromConfig(e.config).Invoke(t.Context(), &lambda.InvokeInput{FunctionName: &function, Payload: []byte(encode(t, request))})
	must(t, err)
	var reply struct {
		Results []struct {
			admin.Group
			Code string
		}
	}
	if out.FunctionError != nil || json.Unmarshal(out.Payload, &reply) != nil {
		t.Fatalf("%s answers %s with %s, want results", function, request.Do, out.Payload)
	}
	var groups []admin.Group
	for _, result := range reply.Results {
		if result.Code != "" {
			t.Fatalf("%s answers %s with %s, want no refusal", function, request.Do, out.Payload)
		}
		groups = append(groups, result.Group)
	}
	return groups
}

// tryControl takes a new id through Control and Reader, which have only the permissions that this stack gives them.
func (e *emulator) tryControl(t *testing.T, stack string) {
	t.Helper()
	outputs := e.outputs(t, stack)
	id := newComputer(t, e).id()
	e.callControl(t, outputs["ControlFunction"], control.Request{Do: "admit", IDs: []string{id}, Label: "pro"})
	e.callControl(t, outputs["ControlFunction"], control.Request{Do: "suspend", IDs: []string{id}})
	got := e.callControl(t, outputs["ReaderFunction"], control.Request{Do: "list", Prefix: id})
	if len(got) != 1 || got[0].Label != "pro" || !got[0].Suspended {
		t.Errorf("Reader lists %s, want %s as pro and suspended", encode(t, got), id)
	}
	e.callControl(t, outputs["ControlFunction"], control.Request{Do: "forget", IDs: []string{id}})
}
