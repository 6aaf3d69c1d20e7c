//go:build long

package upgrade

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

// replacedBy are the resources that hold data or that clients have the address of, and the properties that
// CloudFormation can only change by replacing the resource: those that its schemas call create-only.
var replacedBy = map[string][]string{
	"AWS::DynamoDB::Table":          {"TableName", "KeySchema", "ImportSourceSpecification"},
	"AWS::SQS::Queue":               {"QueueName", "FifoQueue"},
	"AWS::ApiGatewayV2::Api":        {"ProtocolType"},
	"AWS::ApiGatewayV2::Stage":      {"ApiId", "StageName"},
	"AWS::ApiGatewayV2::DomainName": {"DomainName"},
}

// variants are settings of the CDK app that give it other queues, APIs and domains.
var variants = map[string]map[string]string{
	"defaults": {},
	"domain": {
		"stack-name": "Relay", "domain": "relay.example.org", "hosted-zone-id": "Z0123456789ABCDEFGHIJ", "hosted-zone-name": "example.org",
		"deletion-protection": "false", "access-log": "false", "jobs-queue": "true",
	},
	"edge": {
		"edge": "true", "alarms": "all", "binary-front": "true", "binary-domain": "frames.example.org",
		"aelos-secret-arn": "arn:aws:secretsmanager:eu-central-1:123456789012:secret:aelos-AbCdEf",
	},
}

// The CDK app still takes each key of the newest release.
func TestCompatStackKeys(t *testing.T) {
	keys := declared(t, only(t, newest), "Stack")
	atLeast(t, 50, len(keys), "keys of the CDK")
	keys["max-live-frame"] = "" // its declared default is that of the binary, too large for API Gateway
	if _, err := synthesize(t, current, keys); err != nil {
		t.Errorf("all keys of the release, with their defaults: %v", err)
	}
}

// No update of a release's stack replaces or deletes the table, a queue or an API.
func TestCompatStack(t *testing.T) {
	eachRelease(t, sinceStack, func(t *testing.T, _ release, old tree) {
		for name, settings := range variants {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				before := must(synthesize(t, old, settings))
				atLeast(t, 5, len(kept(before)), "tables, queues and APIs")
				after, err := synthesize(t, current, settings)
				if err != nil {
					t.Fatal(err)
				}
				wantNone(t, stackBreaks(before, after))
			})
		}
	})
}

func TestCompatStackPlanted(t *testing.T) {
	t.Parallel()
	if _, err := synthesize(t, current, map[string]string{"removed": ""}); err == nil || !strings.Contains(err.Error(), "blindpost:removed") {
		t.Errorf("an unknown key with an empty value gives %v", err)
	}
	before, after := must(synthesize(t, current, nil)), must(synthesize(t, current, nil))
	for id, r := range kept(after) {
		switch {
		case r.Type == "AWS::DynamoDB::Table":
			after[id+"Renamed"] = r
			delete(after, id)
		case strings.Contains(id, "IngressDeadLetters"):
			r.Properties["QueueName"] = "named.fifo"
		case r.Type == "AWS::SQS::Queue":
			r.Properties["VisibilityTimeout"] = 1 // changed in place
		case r.Type == "AWS::ApiGatewayV2::Api":
			r.Properties["ProtocolType"] = "HTTP"
		}
	}
	wantBreaks(t, stackBreaks(before, after), "(AWS::DynamoDB::Table) is deleted", "QueueName", "ProtocolType")

	keyed := func(kind string) resources {
		return resources{"Table": {Type: "AWS::DynamoDB::Table", Properties: map[string]any{"AttributeDefinitions": []any{kind}}}}
	}
	wantBreaks(t, stackBreaks(keyed("S"), keyed("B")), "the attribute S has changed")
}

// resources are those of all stacks of an app, by stack and logical id.
type resources map[string]resource

type resource struct {
	Type, Condition string
	Properties      map[string]any
}

func kept(all resources) resources {
	all = maps.Clone(all)
	maps.DeleteFunc(all, func(_ string, r resource) bool { return replacedBy[r.Type] == nil })
	return all
}

func stackBreaks(before, after resources) (breaks []string) {
	for _, id := range slices.Sorted(maps.Keys(kept(before))) {
		was, is := before[id], after[id]
		if was.Type != is.Type || was.Condition != is.Condition {
			breaks = append(breaks, fmt.Sprintf("%s (%s) is deleted", id, was.Type))
			continue
		}
		// The keys keep their types. An index may bring further attributes.
		attributes, _ := is.Properties["AttributeDefinitions"].([]any)
		required, _ := was.Properties["AttributeDefinitions"].([]any)
		for _, a := range required {
			if !slices.ContainsFunc(attributes, func(b any) bool { return reflect.DeepEqual(a, b) }) {
				breaks = append(breaks, fmt.Sprintf("%s is replaced: the attribute %v has changed", id, a))
			}
		}
		for _, p := range replacedBy[was.Type] {
			if !reflect.DeepEqual(was.Properties[p], is.Properties[p]) {
				breaks = append(breaks, fmt.Sprintf("%s is replaced: %s was %v, is %v", id, p, was.Properties[p], is.Properties[p]))
			}
		}
	}
	return breaks
}

// emptyBuild takes the place of `go build -o FILE`: cross-compiling the functions takes minutes, and
// changes only the hashes of assets.
const emptyBuild = `while [ "$1" != -o ]; do shift || exit 1; done; mkdir -p "$(dirname "$2")" && : >"$2"`

// synthesize runs the CDK app of a tree as the CDK's command does, in a folder of its own.
func synthesize(t *testing.T, tr tree, settings map[string]string) (resources, error) {
	app := tr.build(t, "./infra", withCDK)
	cdk := harness.CDKProject(t, tr.dir)
	for name, value := range settings {
		cdk.Context["blindpost:"+name] = value
	}
	context := must(json.Marshal(cdk.Context))
	out, err := produceOnce(filepath.Join(cache, tr.name, fmt.Sprintf("cdk-%.6x", sha256.Sum256(context))), tr != current, func(to string) error {
		dir := t.TempDir()
		for _, name := range []string{"functions", "packaging"} {
			check(os.Symlink(filepath.Join(tr.dir, name), filepath.Join(dir, name)))
		}
		check(writeScript(filepath.Join(dir, "go"), emptyBuild))
		o := execute(dir, []string{
			"PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH"), "CDK_OUTDIR=" + to, "CDK_CONTEXT_JSON=" + string(context),
			"JSII_RUNTIME_PACKAGE_CACHE_ROOT=" + filepath.Join(must(os.UserCacheDir()), "aws", "jsii", "package-cache"),
		}, app)
		if o.status != 0 {
			return errors.New(o.stderr)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	all := resources{}
	for _, path := range must(filepath.Glob(filepath.Join(out, "*.template.json"))) {
		var template struct{ Resources resources }
		check(json.Unmarshal(must(os.ReadFile(path)), &template))
		for id, r := range template.Resources {
			all[strings.TrimSuffix(filepath.Base(path), ".template.json")+"/"+id] = r
		}
	}
	return all, nil
}
