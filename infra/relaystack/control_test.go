//go:build cdk

package relaystack

import (
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslambda"
	"github.com/cdklabs/cdk-nag-go/cdknag/v2"
)

var withControl = map[string]any{"blindpost:control": true}

// ownFunction returns a function in a stack of the app's own.
func ownFunction(app awscdk.App) awslambda.Function {
	return awslambda.NewFunction(awscdk.NewStack(app, str("Backend"), nil), str("Own"), &awslambda.FunctionProps{
		Runtime: awslambda.Runtime_PYTHON_3_14(), Handler: str("index.f"), Code: awslambda.Code_FromInline(str("def f(e, c): pass")),
	})
}

func TestControlFunctionsExistOnDemand(t *testing.T) {
	app := ownApp(t, nil)
	relay := newRelay(t, app, Props{})
	own := ownFunction(app)
	for range 2 {
		relay.Reader().GrantInvoke(own)
	}
	tm := templateOf(t, relay.Stack)
	if strings.Contains(tm.text, `"ControlFunction"`) {
		t.Error("the stack has Control, which nobody has asked for")
	}
	sweeper := tm.get(t, "Sweeper", "AWS::Lambda::Function")
	tm.get(t, "Reader", "AWS::Lambda::Function").want(t, map[string]string{
		"Handler": "reader", "Code.S3Key": flat(sweeper.value("Code.S3Key")), "LoggingConfig.LogGroup": "${SweeperLog}",
	})
	policy := string(indented(t, tm.get(t, "ReaderRole", "AWS::IAM::Role").value("Policies")))
	for _, action := range []string{"PutItem", "UpdateItem", "DeleteItem", "Scan", "sqs:", "execute-api:"} {
		if strings.Contains(policy, action) {
			t.Errorf("the role of Reader has %s", action)
		}
	}
}

func TestADefaultStackHasNoControlFunctions(t *testing.T) {
	text := synth(t, "plain", nil).template.text
	for _, name := range controlFunctions {
		if strings.Contains(text, title(name)+"Role") || strings.Contains(text, title(name)+"Function") {
			t.Errorf("the default stack has a part of %s", title(name))
		}
	}
}

// An app may begin with the setting, and call the methods later.
func TestTheSettingAndTheMethodsMakeTheSameFunctions(t *testing.T) {
	bySetting := newRelay(t, ownApp(t, nil), Props{Settings: withControl})
	bySetting.Control()
	byMethods := newRelay(t, ownApp(t, nil), Props{})
	byMethods.Reader()
	byMethods.Control()
	want, got := templateOf(t, bySetting.Stack), templateOf(t, byMethods.Stack)
	for id, r := range want.resources {
		if !reflect.DeepEqual(got.resources[id], r) {
			t.Errorf("the methods make %s as %+v, and the setting as %+v", id, got.resources[id], r)
		}
	}
	if !maps.Equal(got.outputs, want.outputs) {
		t.Errorf("the methods make the outputs %v, and the setting %v", got.outputs, want.outputs)
	}
}

func TestControlFunctionsPassNag(t *testing.T) {
	relay := newRelay(t, ownApp(t, flagsOfCDK(t)), Props{Settings: withControl})
	awscdk.Aspects_Of(relay.Stack).Add(cdknag.NewAwsSolutionsChecks(nil), nil)
	if f := findings(relay.Stack); f != nil {
		t.Errorf("the stack has the findings %q, want none", f)
	}
}

func TestSAMRunsControlFromTheSweepersFolder(t *testing.T) {
	text, err := samTemplate([]byte(synth(t, "control", withControl).template.text), samCode{})
	var local map[string]any
	if err := errors.Join(err, json.Unmarshal(text, &local)); err != nil {
		t.Fatal(err)
	}
	for _, name := range controlFunctions {
		f := ensureObject(local, "Resources", title(name))
		metadata := ensureObject(f, "Metadata")
		if metadata["aws:asset:path"] != samCodeDir("sweeper") || metadata["BuildMethod"] != nil || ensureObject(f, "Properties")["Handler"] != name {
			t.Errorf("%s has the metadata %v, want the sweeper's folder without a build", name, metadata)
		}
		if ensureObject(f, "Properties", "Environment", "Variables")["AWS_ENDPOINT_URL_DYNAMODB"] == nil {
			t.Errorf("%s would reach the table on AWS", name)
		}
	}
}
