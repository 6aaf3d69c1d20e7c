//go:build cdk

package relaystack

import (
	_ "embed"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// The files in the assembly that samconfig.toml names. SAM hands the user's real credentials to a function, so it gets a
// template of its own, in which no endpoint leads to AWS.
const (
	samTemplateFile = "sam.json"
	samEnvFile      = "sam-env.json"
)

// offlineEnv has variables with which every function starts, and all its calls are refused on loopback.
//
//go:embed sam-offline.json
var offlineEnv []byte

// writeSAMFiles adds SAM's files to an assembly. It keeps an existing samEnvFile, which has the addresses of the
// emulators while `make try-sam` runs.
func writeSAMFiles(assembly, templateFile string, code samCode) error {
	for _, name := range functionNames {
		if err := code.write(assembly, name); err != nil {
			return err
		}
	}
	deployed, err := os.ReadFile(filepath.Join(assembly, templateFile))
	if err != nil {
		return err
	}
	local, err := samTemplate(deployed, code)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(assembly, samTemplateFile), local, 0o644); err != nil {
		return err
	}
	env := filepath.Join(assembly, samEnvFile)
	if _, err := os.Stat(env); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(env, offlineEnv, 0o644)
}

// samTemplate derives SAM's template from the one that is deployed.
func samTemplate(deployed []byte, code samCode) ([]byte, error) {
	var template map[string]any
	var offline struct{ Parameters map[string]string }
	if err := errors.Join(json.Unmarshal(deployed, &template), json.Unmarshal(offlineEnv, &offline)); err != nil {
		return nil, err
	}
	removeWebSocketRoutes(ensureObject(template, "Resources"))
	for id := range ensureObject(template, "Resources") {
		resource := ensureObject(template, "Resources", id)
		delete(ensureObject(resource, "Metadata"), "aws:cdk:path") // SAM prints a warning for each nested one
		if resource["Type"] != "AWS::Lambda::Function" {
			continue
		}
		if name := strings.ToLower(id); slices.Contains(functionNames, name) {
			code.declare(resource, name)
		} else {
			if slices.Contains(controlFunctions, name) {
				code.declare(resource, "sweeper") // building that function fills its folder
				delete(ensureObject(resource, "Metadata"), "BuildMethod")
			}
			ensureObject(resource, "Metadata")["SkipBuild"] = true // the CDK's own functions come built
		}
		variables := ensureObject(resource, "Properties", "Environment", "Variables")
		for name, value := range offline.Parameters {
			if variables[name] != nil || strings.HasPrefix(name, "AWS_ENDPOINT_URL") {
				variables[name] = value
			}
		}
	}
	// W3005 reports the dependencies that the CDK writes out although they follow from references.
	ensureObject(template, "Metadata", "cfn-lint", "config")["ignore_checks"] = []string{"W3005"}
	// `sam build` suggests `sam deploy`, which would replace a relay with one that reaches no table.
	ensureObject(template, "Rules", "OnlyForSamLocal")["Assertions"] = []any{map[string]any{
		"Assert":            map[string]any{"Fn::Equals": []any{map[string]any{"Ref": "AWS::AccountId"}, "none"}},
		"AssertDescription": "This template is only for sam local. Deploy with cdk deploy.",
	}}
	return json.MarshalIndent(template, "", " ")
}

// removeWebSocketRoutes removes the routes at which `sam local start-api` crashes, because it expects a method and a path
// in the key of every route.
func removeWebSocketRoutes(resources map[string]any) {
	var removed []any
	for id := range resources {
		resource := ensureObject(resources, id)
		if resource["Type"] != "AWS::ApiGatewayV2::Route" {
			continue
		}
		if key, _ := ensureObject(resource, "Properties")["RouteKey"].(string); strings.HasPrefix(key, "$") {
			delete(resources, id)
			removed = append(removed, id)
		}
	}
	for id := range resources {
		resource := ensureObject(resources, id)
		if needs, ok := resource["DependsOn"].([]any); ok {
			resource["DependsOn"] = slices.DeleteFunc(needs, func(need any) bool { return slices.Contains(removed, need) })
		}
	}
}

// ensureObject returns the JSON object at a path, and creates what is missing of it.
func ensureObject(parent map[string]any, path ...string) map[string]any {
	for _, key := range path {
		child, ok := parent[key].(map[string]any)
		if !ok {
			child = map[string]any{}
			parent[key] = child
		}
		parent = child
	}
	return parent
}
