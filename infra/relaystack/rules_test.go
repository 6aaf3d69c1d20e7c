//go:build cdk

package relaystack

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"blindpost/shared/gateway/apigw"
	"blindpost/shared/push/sns"
	"blindpost/shared/queue/sqs"
	"blindpost/shared/table/dynamo"
)

// These rules check requirements of AWS that CloudFormation's schema does not. Each runs on every variant of the stack,
// and returns how many items it has examined.

func TestRequestTemplates(t *testing.T) { checkAllVariants(t, requestTemplates) }

// utilCall is a call of $util with the beginning of its argument.
var utilCall = regexp.MustCompile(`\$util\.[A-Za-z0-9]+\(([^)]*)`)

// requestTemplates: the functions of $util take strings, and Velocity 1.7 leaves a call with
// another type in the text. Which type a variable has is not documented, so it goes into a
// string first. (internal/test/emulator/apigwtest/velocity renders the template.)
func requestTemplates(t testing.TB, name string, tm *template) (looked int) {
	for id, integration := range tm.ofType("AWS::ApiGatewayV2::Integration") {
		templates, _ := integration.value("RequestTemplates").(map[string]any)
		for key, text := range templates {
			looked++
			calls := utilCall.FindAllStringSubmatch(flat(text), -1)
			if len(calls) == 0 {
				t.Errorf("%s: %s: template %s encodes nothing", name, id, key)
			}
			for _, m := range calls {
				if !strings.HasPrefix(m[1], `"`) && !strings.HasPrefix(m[1], "$util.") {
					t.Errorf("%s: %s: template %s depends on the type of %s", name, id, key, m[1])
				}
			}
		}
	}
	return looked
}

func TestMappingKeys(t *testing.T) { checkAllVariants(t, mappingKeys) }

// mappingKeys checks that the keys of API mappings have only safe characters. A slash is excluded, because AWS's
// documentation is contradictory about it for WebSocket APIs.
func mappingKeys(t testing.TB, name string, tm *template) (looked int) {
	for id, m := range tm.ofType("AWS::ApiGatewayV2::ApiMapping") {
		looked++
		if key := m.at("ApiMappingKey"); !regexp.MustCompile(`^[A-Za-z0-9$\-_.+!*'()]*$`).MatchString(key) {
			t.Errorf("%s: %s has the key %s", name, id, key)
		}
	}
	return looked
}

// needed maps each method of the functions' AWS clients to the IAM actions that it requires.
var needed = map[reflect.Type]map[string][]string{
	reflect.TypeFor[dynamo.API](): {
		"GetItem": {"dynamodb:GetItem"}, "Query": {"dynamodb:Query"}, "PutItem": {"dynamodb:PutItem"},
		"UpdateItem": {"dynamodb:UpdateItem"}, "DeleteItem": {"dynamodb:DeleteItem"},
		// A transaction needs the actions of its operations.
		"TransactWriteItems": {"dynamodb:PutItem", "dynamodb:UpdateItem", "dynamodb:DeleteItem", "dynamodb:ConditionCheckItem"},
	},
	// A batch needs what a single call needs.
	reflect.TypeFor[sqs.API](): {
		"SendMessage": {"sqs:SendMessage"}, "SendMessageBatch": {"sqs:SendMessage"}, "ChangeMessageVisibilityBatch": {"sqs:ChangeMessageVisibility"},
	},
	reflect.TypeFor[apigw.API](): {
		"PostToConnection": {"execute-api:ManageConnections POST"}, "GetConnection": {"execute-api:ManageConnections GET"},
		"DeleteConnection": {"execute-api:ManageConnections DELETE"},
	},
	reflect.TypeFor[sns.API](): {
		"CreatePlatformEndpoint": {"sns:CreatePlatformEndpoint"}, "GetEndpointAttributes": {"sns:GetEndpointAttributes"},
		"SetEndpointAttributes": {"sns:SetEndpointAttributes"}, "DeleteEndpoint": {"sns:DeleteEndpoint"}, "Publish": {"sns:Publish"},
	},
}

// clientUse says that a function uses a client on a resource.
type clientUse struct {
	function string
	client   reflect.Type
	at       string
	except   []string // calls that the function does not make there
}

func uses(tm *template) []clientUse {
	connection := connectionsARN + "METHOD/@connections/id"
	sends := []string{"ChangeMessageVisibilityBatch"} // not called by a function that only sends
	all := []clientUse{
		{"Connect", reflect.TypeFor[apigw.API](), connection, []string{"PostToConnection", "GetConnection"}},
		{"Message", reflect.TypeFor[apigw.API](), connection, nil},
		{"Sweeper", reflect.TypeFor[apigw.API](), connection, nil},
		{"Connect", reflect.TypeFor[sqs.API](), "${Ingress.Arn}", sends},
		{"Connect", reflect.TypeFor[sqs.API](), "${Jobs.Arn}", sends},
		{"Message", reflect.TypeFor[sqs.API](), "${Ingress.Arn}", nil},
		{"Message", reflect.TypeFor[sqs.API](), "${Jobs.Arn}", sends},
		{"Disconnect", reflect.TypeFor[sqs.API](), "${Ingress.Arn}", sends},
		{"Sweeper", reflect.TypeFor[sqs.API](), "${Ingress.Arn}", sends},
		{"Sweeper", reflect.TypeFor[sqs.API](), "${Jobs.Arn}", nil},
	}
	pusher := "Sweeper"
	if !hasJobsQueue(tm) {
		pusher = "Message"
		all = slices.DeleteFunc(all, func(u clientUse) bool { return u.at == "${Jobs.Arn}" })
	}
	for _, function := range []string{"Connect", "Message", "Sweeper"} {
		table := tm.resources[function].at("Environment.Variables.BLINDPOST_TABLE")
		if onlyReference.MatchString(table) {
			table = strings.TrimSuffix(table, "}") + ".Arn}"
		} else {
			table = "arn:${AWS::Partition}:dynamodb:${AWS::Region}:" + account + ":table/" + table
		}
		all = append(all, clientUse{function, reflect.TypeFor[dynamo.API](), table, nil})
	}
	for _, variable := range []string{"BLINDPOST_SNS_IOS_ARN", "BLINDPOST_SNS_ANDROID_ARN"} {
		if app := tm.resources["Sweeper"].at("Environment.Variables." + variable); app != "" {
			all = append(all,
				// IAM has no resource type for an endpoint: SNS may authorize against either ARN.
				clientUse{pusher, reflect.TypeFor[sns.API](), app, nil},
				clientUse{pusher, reflect.TypeFor[sns.API](), strings.Replace(app, ":app/", ":endpoint/", 1) + "/some-id", []string{"CreatePlatformEndpoint"}})
		}
	}
	return all
}

// may reports whether a role may do something.
func may(t testing.TB, role resource, action, resource string) bool {
	return slices.ContainsFunc(allowed(t, role), func(line string) bool {
		a, r, _ := strings.Cut(line, " ")
		return matches(a, action) && matches(r, resource)
	})
}

func TestFunctionsMayCallWhatTheyCall(t *testing.T) {
	checkAllVariants(t, functionsMayCallWhatTheyCall)
}

// functionsMayCallWhatTheyCall: each call that a client of a function can make is allowed. A
// call that is new in an interface has to be named in needed.
func functionsMayCallWhatTheyCall(t testing.TB, name string, tm *template) (calls int) {
	for _, u := range uses(tm) {
		role := tm.get(t, u.function+"Role", "AWS::IAM::Role")
		for m := range u.client.Methods() {
			if slices.Contains(u.except, m.Name) {
				continue
			}
			actions := needed[u.client][m.Name]
			if actions == nil {
				t.Errorf("the map needed lacks the IAM actions of %s in %v", m.Name, u.client)
			}
			for _, action := range actions {
				calls++
				action, method, _ := strings.Cut(action, " ")
				if at := strings.Replace(u.at, "METHOD", method, 1); !may(t, role, action, at) {
					t.Errorf("%s: %s may not %s at %s, which it calls", name, u.function, action, at)
				}
			}
		}
	}
	// Secrets that a function is told of.
	for id, f := range tm.ofType("AWS::Lambda::Function") {
		variables, _ := f.value("Environment.Variables").(map[string]any)
		for variable, v := range variables {
			if arn := flat(v); strings.HasSuffix(variable, "_ARN") && (strings.Contains(arn, ":secretsmanager:") || strings.HasSuffix(arn, "Secret}")) {
				if variable == "BLINDPOST_AELOS_SECRET_ARN" && id != "Message" {
					continue // tokens arrive in frames; for the other functions the setting only enables Aelos
				}
				calls++
				if !may(t, tm.get(t, id+"Role", "AWS::IAM::Role"), "secretsmanager:GetSecretValue", arn) {
					t.Errorf("%s: %s may not read the secret of %s", name, id, variable)
				}
			}
		}
	}
	return calls
}

// forbidden are calls that no role may make, except the roles listed in the field but.
var forbidden = []struct {
	action, at string
	but        []string
}{
	{"dynamodb:Scan", tableARN, nil}, {"dynamodb:DeleteTable", tableARN, nil}, {"dynamodb:UpdateTable", tableARN, []string{"ProtectRole"}},
	{"dynamodb:ExportTableToPointInTime", tableARN, nil}, {"dynamodb:CreateBackup", tableARN, nil}, {"dynamodb:UpdateTimeToLive", tableARN, nil},
	{"dynamodb:GetItem", "arn:aws:dynamodb:eu-central-1:123456789012:table/Another", nil},
	{"sqs:PurgeQueue", "${Ingress.Arn}", nil}, {"sqs:DeleteQueue", "${Jobs.Arn}", nil}, {"sqs:SetQueueAttributes", "${Jobs.Arn}", nil},
	{"sqs:ReceiveMessage", "${Ingress.Arn}", []string{"MessageRole"}}, {"sqs:ReceiveMessage", "${Jobs.Arn}", []string{"SweeperRole"}},
	{"sqs:ReceiveMessage", "${IngressDeadLetters.Arn}", nil}, {"sqs:SendMessage", "arn:aws:sqs:eu-central-1:123456789012:another", nil},
	{"lambda:InvokeFunction", "${Connect.Arn}", []string{"BinaryRole"}}, {"lambda:InvokeFunction", "${Sweeper.Arn}", nil},
	{"lambda:UpdateFunctionCode", "${Connect.Arn}", nil}, {"lambda:UpdateFunctionConfiguration", "${Connect.Arn}", nil},
	{"execute-api:ManageConnections", "arn:aws:execute-api:eu-central-1:123456789012:another/prod/POST/@connections/id", nil},
	{"apigateway:PATCH", stagesARN("Api") + "prod", []string{"SweeperRole"}}, {"apigateway:DELETE", stagesARN("Api") + "prod", nil},
	{"apigateway:PATCH", stagesARN("Another") + "prod", nil},
	{"execute-api:Invoke", connectionsARN + "GET/x", nil},
	{"secretsmanager:GetSecretValue", "arn:aws:secretsmanager:eu-central-1:123456789012:secret:another-AbCdEf", nil},
	{"secretsmanager:PutSecretValue", "${FrontSecret}", nil}, {"secretsmanager:PutSecretValue", "${OriginSecret}", nil},
	{"s3:GetObject", "${BinaryCertificates.Arn}/x", []string{"BinaryRole"}}, {"s3:DeleteObject", "${BinaryCertificates.Arn}/x", nil}, {"s3:PutObject", assetsARN + "x.zip", nil},
	{"ec2:AssociateAddress", ec2ARN + "elastic-ip/another", nil}, {"ec2:RunInstances", ec2ARN + "instance/x", nil}, {"ec2:TerminateInstances", ec2ARN + "instance/x", nil},
	{"cloudformation:UpdateStack", "${AWS::StackId}", nil}, {"autoscaling:UpdateAutoScalingGroup", "*", nil},
	{"iam:PassRole", "${SweeperRole.Arn}", nil}, {"sts:AssumeRole", "${SweeperRole.Arn}", nil}, {"kms:Decrypt", "*", nil}, {"s3:GetObject", "arn:aws:s3:::another/x", nil},
	{"sns:Publish", "arn:aws:sns:eu-central-1:123456789012:another", nil}, {"sns:Publish", "+15551234567", nil}, {"sns:DeletePlatformApplication", "arn:aws:sns:eu-central-1:123456789012:app/GCM/skald", nil},
	{"logs:DeleteLogGroup", "${MessageLog.Arn}", nil}, {"logs:GetLogEvents", "${MessageLog.Arn}", nil},
	{"logs:PutLogEvents", "${MessageLog.Arn}", []string{"MessageRole"}},
	{"dynamodb:GetItem", tableARN, []string{"ConnectRole", "MessageRole", "SweeperRole"}},
}

func TestNobodyMayMore(t *testing.T) { checkAllVariants(t, nobodyMayMore) }

func nobodyMayMore(t testing.TB, name string, tm *template) (looked int) {
	for id, role := range tm.ofType("AWS::IAM::Role") {
		if id == "ApiLoggingRole" {
			continue // of API Gateway, with a policy that AWS manages
		}
		for _, f := range forbidden {
			looked++
			if !slices.Contains(f.but, id) && may(t, role, f.action, f.at) {
				t.Errorf("%s: %s may %s at %s", name, id, f.action, f.at)
			}
		}
	}
	return looked
}

func TestQuotas(t *testing.T) { checkAllVariants(t, quotas) }

// quotas checks the service limits that fail a deployment or cut something off at run time.
func quotas(t testing.TB, name string, tm *template) (looked int) {
	number := func(r resource, path string) int {
		n, _ := strconv.Atoi(r.at(path))
		return n
	}
	most := func(id, what string, n, limit int) {
		looked++
		if n > limit {
			t.Errorf("%s: %s: %s is %d, of %d at most", name, id, what, n, limit)
		}
	}
	for id, f := range tm.ofType("AWS::Lambda::Function") {
		variables := f.value("Environment.Variables")
		size := 0
		if m, ok := variables.(map[string]any); ok {
			for k, v := range m {
				// A reference is longer once it is resolved.
				size += len(k) + len(anyReference.ReplaceAllString(flat(v), strings.Repeat("x", 20)))
			}
		}
		most(id, "its environment, which Lambda lets have 4 KB,", size, 4<<10)
		most(id, "its timeout", number(f, "Timeout"), 900)
		if id == "Connect" || id == "Disconnect" {
			most(id, "its timeout, where API Gateway waits for 29 s,", number(f, "Timeout"), 29)
		}
	}
	for id, f := range tm.ofType("AWS::CloudFront::Function") {
		most(id, "its code", len(f.at("FunctionCode")), 10<<10)
	}
	for id, a := range tm.ofType("AWS::CloudWatch::Alarm") {
		most(id, "its metrics", len(list(a.value("Metrics"))), 10)
		most(id, "the time that it looks at", max(number(a, "Period"), 60)*number(a, "EvaluationPeriods"), 86_400)
	}
	for id, q := range tm.ofType("AWS::SQS::Queue") {
		most(id, "its visibility timeout", number(q, "VisibilityTimeout"), 43_200)
		most(id, "its retention", number(q, "MessageRetentionPeriod"), 1_209_600)
		most(id, "its receives", number(q, "RedrivePolicy.maxReceiveCount"), 1_000)
	}
	for id, r := range tm.ofType("AWS::IAM::Role") {
		most(id, "its policies", len(flat(r.value("Policies"))), 10_240)
		most(id, "its description", len(r.at("Description")), 1_000)
	}
	for id, r := range tm.ofType("AWS::Events::Rule") {
		most(id, "its targets", len(list(r.value("Targets"))), 5)
	}
	for id, a := range tm.ofType("AWS::ApiGatewayV2::Api") {
		most(id, "its name", len(a.at("Name")), 128)
	}
	for id, v := range tm.outputs {
		most(id, "the output", len(v), 1_024)
	}
	most("the stack", "resources", len(tm.resources), 500)
	most("the stack", "outputs", len(tm.outputs), 200)
	most("the stack", "its template", len(tm.text), 1<<20)
	return looked
}

var anyReference = regexp.MustCompile(`\$\{[^}]+\}`)

func TestUpdatesReplaceNothing(t *testing.T) { checkAllVariants(t, updatesReplaceNothing) }

// fixed lists the properties whose change replaces a resource, for the resources that hold
// messages, connections or a published address.
var fixed = map[string][]string{
	"AWS::DynamoDB::Table":        {"TableName", "KeySchema", "AttributeDefinitions", "LocalSecondaryIndexes"},
	"AWS::SQS::Queue":             {"QueueName", "FifoQueue"},
	"AWS::ApiGatewayV2::Api":      {"ProtocolType"},
	"AWS::SecretsManager::Secret": {"Name"},
}

// updatesReplaceNothing checks that an update from the default stack to any variant replaces no resource listed in
// fixed. Each must keep its logical id and those properties. Custom domains and their mappings may change.
func updatesReplaceNothing(t testing.TB, name string, tm *template) (looked int) {
	test, ok := t.(*testing.T)
	if w, is := t.(*failureRecorder); is {
		test, ok = w.TB.(*testing.T)
	}
	if !ok {
		t.Fatal("not a test")
	}
	plain := synth(test, "plain", nil).template
	for kind, properties := range fixed {
		for id, before := range plain.ofType(kind) {
			after, ok := tm.resources[id]
			if !ok || after.Type != kind || longID(test, plain, id) != longID(test, tm, id) {
				t.Errorf("%s: %s, a %s, is missing or has another logical id than in the default stack", name, id, kind)
				continue
			}
			for _, p := range properties {
				looked++
				if before.at(p) != after.at(p) {
					t.Errorf("%s: %s is replaced: its %s was %q and is %q", name, id, p, before.at(p), after.at(p))
				}
			}
			protect, set := variants[name]["blindpost:deletion-protection"].(bool)
			if kind == "AWS::DynamoDB::Table" && after.UpdateReplacePolicy != "Retain" && (protect || !set) {
				t.Errorf("%s: %s is deleted when it is replaced", name, id)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(tm.ofType("AWS::SecretsManager::Secret"))) {
		looked++
		if v := tm.resources[id].at("Name"); v != "" {
			t.Errorf("%s: %s has the name %s", name, id, v)
		}
	}
	return looked
}
