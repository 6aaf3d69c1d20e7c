//go:build others && linux

package deploytest

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const (
	root      = "../../.."
	stackName = "Blindpost"
	bridgeKey = "bridge.zip"
)

// object is a JSON object of a template.
type object = map[string]any

// assembly is what the CDK app has written.
type assembly struct {
	template object
	packages map[string]string // zip files by their key in the bucket of assets
}

// synthesize runs the app of cdk.json as the CDK's command does, for the processor of this machine.
func synthesize(t *testing.T, settings object) assembly {
	t.Helper()
	var project struct {
		App     string
		Context object
	}
	readJSON(t, filepath.Join(root, "cdk.json"), &project)
	maps.Copy(project.Context, settings)
	project.Context["blindpost:architecture"] = map[string]string{"amd64": "x86_64", "arm64": "arm64"}[runtime.GOARCH]
	out := t.TempDir()
	words := strings.Fields(project.App)
	app := exec.CommandContext(t.Context(), words[0], words[1:]...)
	app.Dir = root
	app.Env = append(os.Environ(), "CDK_OUTDIR="+out, "CDK_CONTEXT_JSON="+encode(t, project.Context))
	if said, err := app.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", project.App, err, said)
	}

	a := assembly{packages: map[string]string{}}
	readJSON(t, filepath.Join(out, stackName+".template.json"), &a.template)
	var assets struct {
		Files map[string]struct {
			Source       struct{ Path, Packaging string }
			Destinations map[string]struct{ ObjectKey string }
		}
	}
	readJSON(t, filepath.Join(out, stackName+".assets.json"), &assets)
	for _, f := range assets.Files {
		for _, to := range f.Destinations {
			if f.Source.Packaging == "zip" {
				a.packages[to.ObjectKey] = functionPackage(t, filepath.Join(out, f.Source.Path, "bootstrap"))
			}
		}
	}
	return a
}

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
func (a assembly) adapt(t *testing.T, endpoint, url string) {
	t.Helper()
	resources := at(a.template, "Resources")
	api, _ := a.only(t, "AWS::ApiGatewayV2::Api", "Api")

	// It serves plain HTTP, which these policies deny.
	maps.DeleteFunc(resources, func(_ string, r any) bool { return at(r)["Type"] == "AWS::SQS::QueuePolicy" })

	// Its APIs have paths instead of host names.
	for _, r := range resources {
		if at(r)["Type"] == "AWS::Lambda::Function" {
			at(r, "Properties", "Environment", "Variables")["AWS_ENDPOINT_URL_APIGATEWAYMANAGEMENTAPI"] =
				object{"Fn::Sub": endpoint + apiPath("${"+api+"}") + "/prod"}
		}
	}
	at(a.template, "Outputs", "Url")["Value"] = object{"Fn::Sub": url + apiPath("${"+api+"}") + "/prod"}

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
func (a assembly) addBridge(t *testing.T) {
	t.Helper()
	_, integration := a.only(t, "AWS::ApiGatewayV2::Integration", "ApidefaultRoute")
	roleID, role := a.only(t, "AWS::IAM::Role", "FrameRole")
	at(at(role, "AssumeRolePolicyDocument")["Statement"].([]any)[0], "Principal")["Service"] = "lambda.amazonaws.com"
	_, model := a.only(t, "AWS::Lambda::Function", "Disconnect")
	self, err := os.Executable()
	must(t, err)
	a.packages[bridgeKey] = functionPackage(t, self)
	at(a.template, "Resources")["Bridge"] = object{"Type": "AWS::Lambda::Function", "Properties": object{
		"Runtime": model["Runtime"], "Handler": model["Handler"], "Architectures": model["Architectures"], "Timeout": 29,
		"Code": object{"S3Bucket": assetBucket, "S3Key": bridgeKey},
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
func (a assembly) only(t *testing.T, kind, prefix string) (id string, properties object) {
	t.Helper()
	var found []string
	for id, r := range at(a.template, "Resources") {
		if at(r)["Type"] == kind && strings.HasPrefix(id, prefix) {
			found = append(found, id)
		}
	}
	if len(found) != 1 {
		t.Fatalf("want one %s named %s*, found %v", kind, prefix, found)
	}
	return found[0], at(a.template, "Resources", found[0], "Properties")
}

// at is the object at a path, or nil.
func at(v any, path ...string) object {
	o, _ := v.(object)
	for _, key := range path {
		o, _ = o[key].(object)
	}
	return o
}

func readJSON(t *testing.T, name string, v any) {
	t.Helper()
	b, err := os.ReadFile(name)
	must(t, err)
	must(t, json.Unmarshal(b, v))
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
