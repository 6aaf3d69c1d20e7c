//go:build others && linux

package deploytest

import (
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/lambda"

	"blindpost/internal/aws/awsstack"
	"blindpost/internal/test/harness"
	"blindpost/shared/push/webpush"
)

// hostCustomers runs the commands of the page for hosts on a private stack that has the page's quota. The provisioning
// service and support have only their policies.
func hostCustomers(t *testing.T, e *emulator, stack string) {
	connected, unopened := newComputer(t, e), newComputer(t, e)
	pro, plain := connected.id(), unopened.id()
	folder := t.TempDir()
	for _, name := range []string{"devices.txt", "unpaid.txt", "paid.txt"} {
		must(t, os.WriteFile(filepath.Join(folder, name), []byte(pro+" pro\n"+plain+"\n"), 0o600))
	}
	outputs := e.outputs(t, stack)
	apiID, _, _ := strings.Cut(strings.TrimPrefix(outputs["ApiUrl"], "wss://"), ".")
	as := func(policy string) func(script, id string) *harness.Process {
		filled := strings.NewReplacer("123456789012", account, "eu-central-1", e.config.Region, "Blindpost", stack, "API_ID", apiID)
		user := e.newUser(t, "host-"+policy, filled.Replace(readFile(t, "examples/aws-team/"+policy+"-policy.json")))
		e.wantKeyOutOfReach(t, user, outputs["TableName"])
		s := &shell{t: t, folder: folder, env: append(e.clientEnvironment(user), "HOME="+t.TempDir(), "PATH="+filepath.Dir(*blindpost))}
		return func(script, id string) *harness.Process { return s.paste(script, "Blindpost", stack, " ID", " "+id) }
	}
	service, support := as("enrolment"), as("viewer")
	const admin = "blindpost admin --aws Blindpost "
	pair := []string{"pair", "--relay", outputs["ApiUrl"], "--app-url", "https://app.example.org/"}

	enrol := readSection(t, hostingPage, "Enrol and cut off from a shell")
	service(enrol.block("admit"), "").Ends(0, pro+`: done, with the label "pro"`, plain+": done").Lacks("AccessDenied")
	connected.start(pair...).Expect(harness.LinkPattern)
	service(admin+"show ID", pro).Ends(0, "connected for")

	suspend, resume, _ := strings.Cut(enrol.block("suspend"), "\n")
	service(suspend, "").Ends(0, pro+": done", plain+": done").Lacks("AccessDenied")
	harness.Eventually(t, "the end of the suspended connection", func() bool {
		return strings.Contains(service(admin+"show ID", pro).Ends(0, "suspended").Output.String(), "away")
	})
	unopened.run(1, pair...).Shows("suspended")
	service(admin+"show ID", plain).Ends(0, "suspended", "has not connected")
	service(resume, "").Ends(0, plain+": done").Lacks("AccessDenied")
	unopened.start(pair...).Expect(harness.LinkPattern)
	service(admin+"list", "").Ends(1, "AccessDenied")
	service(admin+"forget ID --yes", plain).Ends(1, "AccessDenied")

	plans := readSection(t, hostingPage, "Plans")
	if got, want := plans.find(`"blindpost:quota": "(.+?)"`), domainOptions.keys["quota"]; got != want {
		t.Errorf("the page's quota is %s, and the stack's %s", got, want)
	}
	support(plans.block("quota"), pro).Ends(0).Prints(`messages-per-day.* (5000)\b`)
	support(plans.block("quota"), plain).Ends(0).Prints(`messages-per-day.* (500)\b`)
	support(readSection(t, hostingPage, "What support can see").block("show"), pro).Ends(0, "(pro)").Lacks("AccessDenied")
}

// admitThroughControl runs the page's call of the API, as a service that may only invoke that function.
func admitThroughControl(t *testing.T, e *emulator, function string) *shell {
	arn := "arn:aws:lambda:" + e.config.Region + ":" + account + ":function:" + function
	policy := object{"Version": "2012-10-17", "Statement": []object{{"Effect": "Allow", "Action": "lambda:InvokeFunction", "Resource": arn}}}
	service := newShell(t, e, e.newUser(t, "sign-up", encode(t, policy)))
	service.folder = t.TempDir()
	steps := readSection(t, hostingPage, "Call the API")
	id := `"skald/` + strings.Repeat("3fa9c2d1", 8) + `"`
	service.paste(steps.block("lambda invoke"), "FUNCTION", function, `"ID"`, id).Ends(0).Lacks("FunctionError")

	written, err := os.ReadFile(filepath.Join(service.folder, "reply.json"))
	must(t, err)
	shown := strings.ReplaceAll(steps.find(`(\{"results":.*)`), `"ID"`, id)
	var got, want object
	must(t, errors.Join(json.Unmarshal(written, &got), json.Unmarshal([]byte(shown), &want)))
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the reply is %s, and the page shows %s", written, shown)
	}
	return service
}

// wantControlRolesConfined gives users the deployed policies of Control and Reader, and tries what those must not do.
func (e *emulator) wantControlRolesConfined(t *testing.T, outputs map[string]string) {
	ctx := t.Context()
	table := outputs["TableName"]
	key := map[string]types.AttributeValue{"pk": &types.AttributeValueMemberS{Value: "door"}, "sk": &types.AttributeValueMemberS{Value: "none"}}
	for name, mayWrite := range map[string]bool{"Control": true, "Reader": false} {
		function, err := lambda.NewFromConfig(e.config).GetFunctionConfiguration(ctx, &lambda.GetFunctionConfigurationInput{FunctionName: new(outputs[name+"Function"])})
		must(t, err)
		role, err := iam.NewFromConfig(e.config).GetRolePolicy(ctx, &iam.GetRolePolicyInput{RoleName: new(path.Base(*function.Role)), PolicyName: new("permissions")})
		must(t, err)
		policy, err := url.PathUnescape(*role.PolicyDocument)
		must(t, err)
		user := e.newUser(t, "as-"+name+"-"+e.config.Region, policy)
		e.wantKeyOutOfReach(t, user, table)

		client := e.tableClient(user)
		_, err = client.GetItem(ctx, &dynamodb.GetItemInput{TableName: &table, Key: key})
		must(t, err)
		errs := map[string]error{}
		_, errs["PutItem"] = client.PutItem(ctx, &dynamodb.PutItemInput{TableName: &table, Item: key})
		_, errs["UpdateItem"] = client.UpdateItem(ctx, &dynamodb.UpdateItemInput{TableName: &table, Key: key})
		_, errs["DeleteItem"] = client.DeleteItem(ctx, &dynamodb.DeleteItemInput{TableName: &table, Key: key})
		for call, err := range errs {
			if awsstack.HasCode(err, "AccessDeniedException") == mayWrite {
				t.Errorf("%s with the policy of %s = %v, want it allowed: %t", call, name, err, mayWrite)
			}
		}
	}
}

func (e *emulator) tableClient(as aws.Credentials) *dynamodb.Client {
	return dynamodb.NewFromConfig(e.config, func(o *dynamodb.Options) { o.Credentials = credentials.StaticCredentialsProvider{Value: as} })
}

// wantKeyOutOfReach checks that credentials can neither read nor replace the private key for Web Push.
func (e *emulator) wantKeyOutOfReach(t *testing.T, as aws.Credentials, table string) {
	t.Helper()
	ctx := t.Context()
	client := e.tableClient(as)
	partition := &types.AttributeValueMemberS{Value: webpush.KeyPartition}
	key := map[string]types.AttributeValue{"pk": partition, "sk": &types.AttributeValueMemberS{Value: "k"}}
	errs := map[string]error{}
	_, errs["GetItem"] = client.GetItem(ctx, &dynamodb.GetItemInput{TableName: &table, Key: key})
	_, errs["Query"] = client.Query(ctx, &dynamodb.QueryInput{
		TableName: &table, KeyConditionExpression: aws.String("pk = :p"), ExpressionAttributeValues: map[string]types.AttributeValue{":p": partition},
	})
	_, errs["Scan"] = client.Scan(ctx, &dynamodb.ScanInput{TableName: &table})
	_, errs["UpdateItem"] = client.UpdateItem(ctx, &dynamodb.UpdateItemInput{TableName: &table, Key: key, ReturnValues: types.ReturnValueAllOld})
	_, errs["PutItem"] = client.PutItem(ctx, &dynamodb.PutItemInput{TableName: &table, Item: key})
	_, errs["TransactWriteItems"] = client.TransactWriteItems(ctx, &dynamodb.TransactWriteItemsInput{
		TransactItems: []types.TransactWriteItem{{Put: &types.Put{TableName: &table, Item: key}}},
	})
	for call, err := range errs {
		if !awsstack.HasCode(err, "AccessDeniedException") {
			t.Errorf("%s of the key for Web Push = %v, want AccessDeniedException", call, err)
		}
	}
}
