//go:build cdk

package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"

	"blindpost/functions"
	declared "blindpost/shared/settings"
)

// forSAM are the settings that .ci/sam needs, and no deployment does.
var forSAM = map[string]any{"blindpost:sam": true, "blindpost:architecture": "x86_64"}

func TestTemplateForSAM(t *testing.T) {
	tm := synth(t, "sam", forSAM).template
	for _, name := range functionNames {
		f := tm.get(t, title(name), "AWS::Lambda::Function")
		if got, _ := f.value("Architectures").([]any); len(got) != 1 || got[0] != "x86_64" {
			t.Errorf("%s is for %v, want x86_64", name, got)
		}
		// Empty is as good as not set, should somebody deploy it.
		if got := f.value("Environment.Variables.AWS_ENDPOINT_URL_DYNAMODB"); got != "" {
			t.Errorf("%s has the endpoint %v, want an empty one", name, got)
		}
	}
}

// With sam-offline.json, every function starts, and none has a way to AWS.
func TestOfflineVariablesForSAM(t *testing.T) {
	text, err := os.ReadFile("sam-offline.json")
	if err != nil {
		t.Fatal(err)
	}
	var file struct{ Parameters map[string]string }
	if err := json.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	for _, service := range calledServices {
		if got := file.Parameters["AWS_ENDPOINT_URL_"+service]; !strings.HasPrefix(got, "http://127.0.0.1:") {
			t.Errorf("%s has the endpoint %q, want one on loopback", service, got)
		}
	}
	tm := synth(t, "front for SAM", map[string]any{"blindpost:fronts": "https://front.example.org"}).template // as .ci/sam has it
	for _, name := range functionNames {
		var environ []string
		for _, v := range variables(t, tm, name) {
			variable, value, _ := strings.Cut("BLINDPOST_"+v, "=")
			environ = append(environ, variable+"="+cmp.Or(file.Parameters[variable], value))
		}
		v := declared.For(declared.Functions, declared.Variable)
		if err := errors.Join(v.SetEnviron(environ), functions.Check(v, readers[name])); err != nil {
			t.Errorf("%s refuses the variables of sam-offline.json with %v, want them accepted", name, err)
		}
	}
}
