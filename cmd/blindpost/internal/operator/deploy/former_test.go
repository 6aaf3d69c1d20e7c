//go:build !noaws

package deploy

import (
	"maps"
	"strings"
	"testing"

	"blindpost/internal/aws/awsstack"
)

func TestRecordWithFormerNamesIsRead(t *testing.T) {
	const template = `{"Metadata": {"Blindpost": {"Settings": {"personal": "true", "brake": "true", "agentknock-wake-interval": "45s", "lambda-path-parameter": "route"}}}}`
	want := map[string]string{"push-wake-interval": "45s", "path-parameter": "route"}
	if got := awsstack.RecordOf(template).Settings; !maps.Equal(got, want) {
		t.Errorf("RecordOf has the settings %v, want %v", got, want)
	}
}

func TestSetRefusesAFormerName(t *testing.T) {
	const want = "agentknock-wake-interval: it has been renamed to push-wake-interval"
	for _, pair := range []string{"agentknock-wake-interval=45s", "agentknock-wake-interval="} {
		if _, err := (Options{Settings: []string{pair}}).applyTo(nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--set %s = %v, want an error with %q", pair, err, want)
		}
	}
}
