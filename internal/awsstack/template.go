package awsstack

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"blindpost/shared/settings"
)

//go:embed template.json
var generated string

// Code is the zip file with the program of all four functions.
type Code struct {
	Bucket, Key  string
	Architecture string // as Lambda names it
}

// object is a JSON object of a template.
type object = map[string]any

// Render applies settings from [Parse] to the generated template. A test in infra/ compares the result with what the CDK
// app makes of the same settings.
func Render(v settings.Values, code Code) (string, error) {
	var t object
	if err := json.Unmarshal([]byte(generated), &t); err != nil {
		return "", fmt.Errorf("failed to read the embedded template: %w", err)
	}
	resources := at(t, "Resources")
	for id, reader := range map[string]settings.Readers{
		"Connect": settings.Connect, "Message": settings.Message, "Disconnect": settings.Disconnect, "Sweeper": settings.Sweeper,
	} {
		function := at(resources, id, "Properties")
		function["Code"] = object{"S3Bucket": code.Bucket, "S3Key": code.Key}
		function["Architectures"] = []any{code.Architecture}
		for name, text := range v.Told(reader) {
			at(function, "Environment", "Variables")[settings.Variable(name)] = text
		}
	}
	for id := range ofType(resources, "AWS::ApiGatewayV2::Stage") {
		if stage := at(resources, id, "Properties"); stage["StageName"] != "$default" { // that one is the app's
			at(stage, "DefaultRouteSettings")["ThrottlingRateLimit"] = settings.ThrottleRate.Of(v)
			at(stage, "DefaultRouteSettings")["ThrottlingBurstLimit"] = settings.ThrottleBurst.Of(v)
		}
	}
	setBudget(resources, v)
	if !settings.APILoggingRole.Of(v) {
		removeLoggingRole(resources)
	}
	if name := settings.TableInUse.Of(v); name != "" {
		for id := range ofType(resources, "AWS::DynamoDB::Table") {
			replaceTable(t, id, name)
		}
	}
	at(t, "Outputs", "FloodCost")["Value"] = WorstCase(v)
	t["Metadata"] = object{RecordKey: Record{ByCommand: true, Settings: Chosen(v)}}
	b, err := json.Marshal(t)
	return string(b), err
}

func setBudget(resources object, v settings.Values) {
	if !v.IsSet(settings.BudgetEmail) {
		delete(resources, "Budget")
		return
	}
	budget := at(resources, "Budget", "Properties")
	at(budget, "Budget", "BudgetLimit")["Amount"] = settings.Budget.Of(v)
	subscribers := at(budget["NotificationsWithSubscribers"].([]any)[0])["Subscribers"].([]any)
	at(subscribers[0])["Address"] = settings.BudgetEmail.Of(v)
}

func removeLoggingRole(resources object) {
	for id, account := range ofType(resources, "AWS::ApiGateway::Account") {
		role := at(account, "Properties", "CloudWatchRoleArn")["Fn::GetAtt"].([]any)[0].(string)
		delete(resources, id)
		delete(resources, role)
		for _, r := range resources {
			if before, _ := at(r)["DependsOn"].([]any); slices.Contains(before, any(id)) {
				delete(at(r), "DependsOn") // the stage waits for nothing else
			}
		}
	}
}

// replaceTable points every reference to the stack's own table at the table with this name.
func replaceTable(v any, id, name string) any {
	switch v := v.(type) {
	case object:
		if v["Ref"] == id {
			return name
		}
		if attribute, ok := v["Fn::GetAtt"].([]any); ok && attribute[0] == id {
			return object{"Fn::Join": []any{"", []any{
				"arn:", object{"Ref": "AWS::Partition"}, ":dynamodb:", object{"Ref": "AWS::Region"}, ":", object{"Ref": "AWS::AccountId"}, ":table/" + name,
			}}}
		}
		for key, child := range v {
			v[key] = replaceTable(child, id, name)
		}
	case []any:
		for i, child := range v {
			v[i] = replaceTable(child, id, name)
		}
	}
	return v
}

func ofType(resources object, kind string) object {
	found := maps.Clone(resources)
	maps.DeleteFunc(found, func(_ string, r any) bool { return at(r)["Type"] != kind })
	return found
}

// at is the object at a path, or nil.
func at(v any, path ...string) object {
	o, _ := v.(object)
	for _, key := range path {
		o, _ = o[key].(object)
	}
	return o
}
