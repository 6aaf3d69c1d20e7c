package awsstack

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
)

// settingsOf parses "name=value name=value".
func settingsOf(text string) map[string]string {
	values := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	return values
}

func TestRecordUpToV016GetsTheFormerDefaults(t *testing.T) {
	for recorded, want := range map[string]string{
		"":                                         "personal=false brake=false",
		"brake=true throttle-rate=20":              "personal=false throttle-rate=20",
		"admission=ask":                            "personal=false brake=false admission=ask",
		"admission=skald=ask":                      "personal=false brake=false admission=skald=ask,open",
		"personal=true":                            "brake=false",
		"personal=true brake=true":                 "",
		"personal=true brake=1 admission=open":     "brake=1 admission=open",
		"personal=true admission=aelos=list":       "brake=false admission=aelos=list,open",
		"personal=true aelos-secret-arn=arn:aelos": "brake=false admission=ask aelos-secret-arn=arn:aelos",
	} {
		template, _ := json.Marshal(object{"Metadata": object{RecordKey: object{"Settings": settingsOf(recorded)}}})
		if got := RecordOf(string(template)); got.Format != 0 || !maps.Equal(got.Settings, settingsOf(want)) {
			t.Errorf("RecordOf with %q = %+v, want the format 0 and %q", recorded, got, want)
		}
	}
}

func TestTemplateWithoutARecord(t *testing.T) {
	const released = `{"Resources": {"Message": {"Properties": {"Environment": {"Variables": {%s}}}},
		"Stage": {"Type": "AWS::ApiGatewayV2::Stage", "Properties": {"StageName": "prod",
			"DefaultRouteSettings": {"ThrottlingRateLimit": %d, "ThrottlingBurstLimit": 1000}}}}}`
	const former = "personal=false brake=false "
	for template, want := range map[string]string{
		fmt.Sprintf(released, `"BLINDPOST_ADMISSION": "ask", "BLINDPOST_TABLE": "Restored"`, 7):          former + "admission=ask table-name=Restored throttle-rate=7",
		fmt.Sprintf(released, `"BLINDPOST_ADMISSION": "open", "BLINDPOST_TABLE": {"Ref": "Table"}`, 500): former,
		`{"Resources": {"Bucket": {}}}`: "",
		"Resources:\n  Bucket: {}":      "",
	} {
		if got := RecordOf(template); got.ByCommand || !maps.Equal(got.Settings, settingsOf(want)) {
			t.Errorf("RecordOf(%s) = %+v, want %q", template, got, want)
		}
	}
}

// A program of v0.16.0 takes a missing value, or a protocol without a mode, for an open relay without the brake.
func TestTemplateSpellsOutTheChangedDefaults(t *testing.T) {
	const throttle = " throttle-rate=20 throttle-burst=200"
	for chosen, want := range map[string]string{
		"":                           "admission=ask,aelos=open brake=true" + throttle,
		"brake=false admission=list": "admission=list brake=false" + throttle,
		"admission=skald=open":       "admission=skald=open,ask,aelos=open brake=true" + throttle,
		"admission=aelos=list":       "admission=aelos=list,ask brake=true" + throttle,
	} {
		v, err := Parse(settingsOf(chosen))
		if err != nil {
			t.Fatal(err)
		}
		template, err := Render(v, Code{}, Target{Region: "us-east-1"})
		if err != nil {
			t.Fatal(err)
		}
		var stored struct{ Metadata map[string]Record }
		if err := json.Unmarshal([]byte(template), &stored); err != nil {
			t.Fatal(err)
		}
		if got := stored.Metadata[RecordKey]; got.Format != 1 || !maps.Equal(got.Settings, settingsOf(want+" access-log=false")) {
			t.Errorf("with %q the template stores %+v, want the format 1 and %q", chosen, got, want)
		}
		for variable, value := range Variables(settingsOf(want)) {
			if !strings.Contains(template, fmt.Sprintf("%q:%q", variable, value)) {
				t.Errorf("with %q no function has %s=%s", chosen, variable, value)
			}
		}
		if got := RecordOf(template).Settings; !maps.Equal(got, Chosen(v)) {
			t.Errorf("with %q the record is read as %v, want %v", chosen, got, Chosen(v))
		}
	}
}

func TestRecordWithoutAccessLogMeansThatItWasOn(t *testing.T) {
	for recorded, want := range map[string]struct {
		settings        string
		loses, setsRole bool
	}{
		"":                                       {loses: true, setsRole: true},
		"api-logging-role=false":                 {settings: "api-logging-role=false", loses: true},
		"access-log=false":                       {},
		"access-log=0":                           {},
		"access-log=true":                        {settings: "access-log=true", setsRole: true},
		"access-log=true api-logging-role=false": {settings: "access-log=true api-logging-role=false"},
	} {
		template, _ := json.Marshal(object{"Metadata": object{RecordKey: object{"Format": 1, "Settings": settingsOf(recorded)}}})
		got := RecordOf(string(template))
		if !maps.Equal(got.Settings, settingsOf(want.settings)) || got.LosesAccessLog != want.loses || got.SetsLoggingRole() != want.setsRole {
			t.Errorf("RecordOf with %q = %+v, which sets the role: %v; want %+v", recorded, got, got.SetsLoggingRole(), want)
		}
	}
}
