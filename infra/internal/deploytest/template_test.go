//go:build others && linux

package deploytest

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"strings"
	"testing"
)

const (
	root         = "../../.."
	bridgeBucket = "bridge"
	bridgeKey    = "bridge.zip"
)

// object is a JSON object of a template.
type object = map[string]any

type template object

// functionPackage is a zip file with one program.
func functionPackage(t *testing.T, program string) string {
	t.Helper()
	code, err := os.ReadFile(program)
	must(t, err)
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	header := &zip.FileHeader{Name: "bootstrap", Method: zip.Store}
	header.SetMode(0o755)
	w, err := archive.CreateHeader(header)
	must(t, err)
	_, err = w.Write(code)
	must(t, err)
	must(t, archive.Close())
	return b.String()
}

// adapt makes the changes that ministack forces. infra/README.md lists each of them.
func (a template) adapt(t *testing.T, endpoint, front string) {
	t.Helper()
	resources := at(object(a), "Resources")
	api, _ := a.only(t, "AWS::ApiGatewayV2::Api", "Api")

	// It serves plain HTTP, which these policies deny.
	maps.DeleteFunc(resources, func(_ string, r any) bool { return at(r)["Type"] == "AWS::SQS::QueuePolicy" })

	// Its CloudFormation has no budgets.
	delete(resources, "Budget")

	// Its APIs have paths instead of host names.
	for _, r := range resources {
		if at(r)["Type"] == "AWS::Lambda::Function" {
			at(r, "Properties", "Environment", "Variables")["AWS_ENDPOINT_URL_APIGATEWAYMANAGEMENTAPI"] =
				object{"Fn::Sub": endpoint + apiPath("${"+api+"}") + "/prod"}
		}
	}
	app, _ := a.only(t, "AWS::ApiGatewayV2::Api", "App")
	relayURL := "wss://" + front + apiPath("${"+api+"}") + "/prod"
	appURL := "https://" + front + apiPath("${"+app+"}") + "/$default/app/"
	outputs := at(object(a), "Outputs")
	for name, value := range map[string]string{
		"Url": relayURL, "ApiUrl": relayURL, "AppUrl": appURL, "UsageStep1": "blindpost pair --relay " + relayURL + " --app-url " + appURL,
	} {
		outputs["Original"+name] = outputs[name]
		outputs[name] = object{"Value": object{"Fn::Sub": value}}
	}

	// It authorizes ChangeMessageVisibilityBatch by that name; AWS uses ChangeMessageVisibility.
	_, role := a.only(t, "AWS::IAM::Role", "MessageRole")
	for _, s := range at(role["Policies"].([]any)[0], "PolicyDocument")["Statement"].([]any) {
		actions, _ := at(s)["Action"].([]any)
		for _, action := range actions {
			if action == "sqs:ChangeMessageVisibility" {
				at(s)["Action"] = append(actions, "sqs:ChangeMessageVisibilityBatch")
			}
		}
	}

	a.addBridge(t)
}

// addBridge puts a function in the place of the SQS integration, with the same request template, queue and role.
func (a template) addBridge(t *testing.T) {
	t.Helper()
	_, integration := a.only(t, "AWS::ApiGatewayV2::Integration", "ApidefaultRoute")
	roleID, role := a.only(t, "AWS::IAM::Role", "FrameRole")
	at(at(role, "AssumeRolePolicyDocument")["Statement"].([]any)[0], "Principal")["Service"] = "lambda.amazonaws.com"
	_, model := a.only(t, "AWS::Lambda::Function", "Disconnect")
	at(object(a), "Resources")["Bridge"] = object{"Type": "AWS::Lambda::Function", "Properties": object{
		"Runtime": model["Runtime"], "Handler": model["Handler"], "Architectures": model["Architectures"], "Timeout": 29,
		"Code": object{"S3Bucket": bridgeBucket, "S3Key": bridgeKey},
		"Role": object{"Fn::GetAtt": []string{roleID, "Arn"}},
		"Environment": object{"Variables": object{
			bridgeTemplate: at(integration, "RequestTemplates")[integration["TemplateSelectionExpression"].(string)],
			bridgeURI:      integration["IntegrationUri"],
		}},
	}}
	maps.DeleteFunc(integration, func(property string, _ any) bool { return property != "ApiId" })
	integration["IntegrationType"] = "AWS_PROXY"
	integration["IntegrationUri"] = object{"Fn::Sub": "arn:aws:apigateway:${AWS::Region}:lambda:path/2015-03-31/functions/${Bridge.Arn}/invocations"}
}

// only finds the one resource of a type whose logical id begins with prefix.
func (a template) only(t *testing.T, kind, prefix string) (id string, properties object) {
	t.Helper()
	var found []string
	for id, r := range at(object(a), "Resources") {
		if at(r)["Type"] == kind && strings.HasPrefix(id, prefix) {
			found = append(found, id)
		}
	}
	if len(found) != 1 {
		t.Fatalf("want one %s named %s*, found %v", kind, prefix, found)
	}
	return found[0], at(object(a), "Resources", found[0], "Properties")
}

// at is the object at a path, or nil.
func at(v any, path ...string) object {
	o, _ := v.(object)
	for _, key := range path {
		o, _ = o[key].(object)
	}
	return o
}

func encode(t *testing.T, v any) string {
	t.Helper()
	b, err := json.Marshal(v)
	must(t, err)
	return string(b)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
