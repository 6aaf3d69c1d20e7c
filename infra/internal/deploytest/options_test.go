//go:build others && linux

package deploytest

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	tabletypes "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	"github.com/aws/aws-sdk-go-v2/service/sns"

	"blindpost/internal/test/harness"
	"blindpost/shared/client/skald"
)

// These scenarios deploy every key that the guides print; keys_test.go has their stacks.

const goodAelosSecret = "0123456789abcdef0123456789abcdef0123456789abcdef"

// withOtherClients deploys a private relay with every address, alarms by mail and native push. Its verification opens the
// most connections, and the printed setup follows at once, with the default limit.
func withOtherClients(t *testing.T, e *emulator) {
	p := newPhone(t, e)
	o := newOperator(t, e, p, "Blindpost")
	e.createPushApplication(t, "APNS")
	e.createPushApplication(t, "GCM")
	e.dns.remove(binaryDomain)

	deployment := o.deploy(clientsOptions, object{"blindpost:aelos-secret-arn": e.createSecret(t, goodAelosSecret)}, waitTimeout.String())
	deployment.Line("Blindpost.UsageSetup =")
	outputs := e.outputs(t, "Blindpost")
	target := outputs["BinaryTarget"]
	e.bootBinaryFront(t, "Blindpost", target)
	deployment.Says("A record for " + binaryDomain + " at " + target)
	e.dns.point(binaryDomain, target)
	wantVerified(deployment, "alarms", "Agentknock", "Aelos").Shows("warning alarm topic").Lacks("warning cleanup")
	e.tryControl(t, "Blindpost") // with secrets that their roles cannot read
	e.wantOnlyKnown(t, outputs["TableName"])

	setup := o.runs(e, o.credentials, deployment.Prints(nextStep)+" --yes")
	p.Scan(setup)
	p.approve("", setup)
	setup.Shows("Blindpost is ready")

	pushThroughSNS(t, e, o.computer)
}

// pushThroughSNS follows the guide's trial of native push: a message to closed apps, and then the delivery log.
func pushThroughSNS(t *testing.T, e *emulator, c *computer) {
	apps := []struct {
		platform                skald.Platform
		token, service, payload string
	}{
		{skald.PlatformIOS, strings.Repeat("a1", 32), "APNS", `{"aps":`},
		{skald.PlatformAndroid, "android-token", "GCM", `{"fcmV1Message":`},
	}
	for _, app := range apps {
		client, err := skald.NewClient(skald.ClientConfig{
			Platform: app.platform, DeviceToken: app.token,
			Store: &skald.MemoryStore{}, Dial: skald.DialOptions{TLSConfig: e.client}, RequestTimeout: waitTimeout,
		})
		must(t, err)
		pair := c.start("pair", "--yes")
		code, _, err := skald.ParsePairingLink(pair.Expect(harness.LinkPattern))
		must(t, err)
		must(t, client.Pair(t.Context(), code))
		pair.Ends(0)
	}
	c.run(0, "notify", "The backup has finished")
	for _, app := range apps {
		var message map[string]string
		harness.Eventually(t, "a push through "+app.service, func() bool {
			text, err := os.ReadFile(filepath.Join(e.pushes, app.token))
			return err == nil && json.Unmarshal(text, &message) == nil
		})
		if !strings.HasPrefix(message[app.service], app.payload) {
			t.Errorf("SNS got %v, want a body for %s that begins with %s", message, app.service, app.payload)
		}
	}
	c.run(0, "admin", "--aws", "Blindpost", "trail", c.id()).Shows("pushed: ok").Lacks("pushed: failed")
}

// withDomain deploys a relay for 1,000 households under its own name. The verification first misses the name's record,
// and then finds that the Aelos secret is too short. At the end the relay gets customers.
func withDomain(t *testing.T, e *emulator) {
	const stack = "Second"
	o := newOperator(t, e, newPhone(t, e), stack)
	e.createSubscribedTopic(t, "on-call")
	secret := e.createSecret(t, "short")
	e.dns.remove(edgeDomain)

	deployment := o.deploy(domainOptions, object{"blindpost:aelos-secret-arn": secret}, "1s").Ends(2).Lacks(allIsWell)
	outputs := e.outputs(t, stack)
	deployment.Shows("CNAME record for " + edgeDomain + " at " + outputs["DomainTarget"])
	wantOnlyFailure(t, deployment, "name")

	e.dns.point(edgeDomain, "127.0.0.1")
	verify := o.aws(stack)
	wantOnlyFailure(t, verify(1, "verify", "--verify-timeout", "1s").Shows("at least 32 bytes"), "Aelos")

	_, err := secretsmanager.NewFromConfig(e.config).PutSecretValue(t.Context(), &secretsmanager.PutSecretValueInput{
		SecretId: &secret, SecretString: aws.String(goodAelosSecret),
	})
	must(t, err)
	wantVerified(verify(0, "verify"), "alarms, alarm topic", "Agentknock", "Aelos").Lacks("warning")
	e.wantOnlyKnown(t, outputs["TableName"])

	// The edge is as strict as the template, so a probe at a wrong path cannot pass.
	res, err := e.http.Post(outputs["HttpUrl"]+"/v1/device/claim", "application/json", http.NoBody)
	must(t, err)
	res.Body.Close()
	if res.StatusCode != http.StatusForbidden {
		t.Errorf("a POST outside the endpoints has the status %d, want 403", res.StatusCode)
	}
	hostCustomers(t, e, stack)
}

// grown switches a stack of `aws deploy` to the CDK, for 200,000 households, with a restored table and a front of the
// operator's. It also turns the access log off, in a region whose logging role is somebody else's.
func grown(t *testing.T, e *emulator) {
	const stack = "Blindpost"
	o := newOperator(t, e, newPhone(t, e), stack)
	theirs := e.setLoggingRole(t)
	o.aws(stack)(0, "deploy", "--set", "connections-per-ip=200", "--set", "access-log=true").Shows("It keeps the logging role")
	e.restore(t, e.outputs(t, stack)["TableName"], largeOptions.keys["table-name"].(string))
	e.inject(t, e.config.Region, "concurrency", "3000") // as the guide asks

	wantVerified(o.deploy(largeOptions, object{"blindpost:personal": false, "blindpost:admitted": ""}, waitTimeout.String()), "quota")
	if got := e.loggingRole(t); got != theirs {
		t.Errorf("the region's logging role is %q, and was %q", got, theirs)
	}
	relay := e.startOwnFront(t, stack)
	o.run(0, "doctor", "--relay", relay, "--quick", "--timeout", "60s").Shows(allIsWell)
}

// operator has only the printed policy, and may assume the roles of the CDK's bootstrap.
type operator struct {
	*deployer
	account     *emulator
	credentials aws.Credentials
}

func newOperator(t *testing.T, e *emulator, p *phone, stack string) *operator {
	o := &operator{deployer: newDeployer(t, e, p), account: e}
	e.bootstrap(t, o.computer)
	var policy struct {
		Version   string
		Statement []object
	}
	must(t, json.Unmarshal([]byte(o.run(0, "aws", "policy", "--stack", stack).Output.String()), &policy))
	policy.Statement = append(policy.Statement, object{"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": "arn:aws:iam::*:role/cdk-*"})
	o.credentials = e.newUser(t, "operator-"+e.config.Region, encode(t, policy))
	o.signIn(e, o.credentials)
	return o
}

// deploy puts the options and further keys into cdk.json, and starts `make deploy`.
func (o *operator) deploy(chosen keySet, further object, verifyTimeout string) *harness.Process {
	o.t.Helper()
	keys := chosen.context(o.t)
	maps.Copy(keys, further)
	if text := encode(o.t, keys); strings.Contains(text, fromScenario) {
		o.t.Fatalf("a key lacks its value: %s", text)
	}
	writeProject(o.t, o.clone, keys)
	return o.runs(o.account, o.credentials, "make deploy ARGS='--require-approval never' VERIFY_ARGS='--verify-timeout "+verifyTimeout+"'")
}

// wantVerified checks that these checks have passed, and that none was left out. The status alone does not show that,
// because `make deploy` also succeeds if the verification lacks a permission.
func wantVerified(p *harness.Process, checks ...string) *harness.Process {
	p.Ends(0, allIsWell).Lacks("credentials lack", "skipped")
	for _, name := range checks {
		p.Prints(`Passed:[^.]*\s` + strings.ReplaceAll(name, " ", `\s`) + `[\s,.]`)
	}
	return p
}

func wantOnlyFailure(t *testing.T, p *harness.Process, check string) {
	t.Helper()
	if n := strings.Count(p.Shows("FAILED "+check).Output.String(), "FAILED"); n != 1 {
		t.Errorf("%d checks have failed, want only %s: %v", n, check, p)
	}
}

func (e *emulator) createSecret(t *testing.T, value string) (arn string) {
	t.Helper()
	out, err := secretsmanager.NewFromConfig(e.config).CreateSecret(t.Context(), &secretsmanager.CreateSecretInput{Name: aws.String("aelos"), SecretString: &value})
	must(t, err)
	return *out.ARN
}

func (e *emulator) createPushApplication(t *testing.T, platform string) {
	t.Helper()
	_, err := sns.NewFromConfig(e.config).CreatePlatformApplication(t.Context(), &sns.CreatePlatformApplicationInput{
		Name: aws.String("my-app"), Platform: &platform, Attributes: map[string]string{"PlatformCredential": "key"},
	})
	must(t, err)
}

// createSubscribedTopic makes a topic whose subscription is confirmed.
func (e *emulator) createSubscribedTopic(t *testing.T, name string) {
	t.Helper()
	client := sns.NewFromConfig(e.config)
	topic, err := client.CreateTopic(t.Context(), &sns.CreateTopicInput{Name: &name})
	must(t, err)
	_, err = client.Subscribe(t.Context(), &sns.SubscribeInput{TopicArn: topic.TopicArn, Protocol: aws.String("email"), Endpoint: aws.String("you@example.org")})
	must(t, err)
}

// restore copies a table, and turns on the three settings that a copy lacks. The scenario CLI runs the guide's own commands for that.
func (e *emulator) restore(t *testing.T, table, name string) {
	t.Helper()
	client := dynamodb.NewFromConfig(e.config)
	_, err := client.RestoreTableToPointInTime(t.Context(), &dynamodb.RestoreTableToPointInTimeInput{
		SourceTableName: &table, TargetTableName: &name, RestoreDateTime: aws.Time(time.Now()),
	})
	must(t, err)
	restored := dynamodb.NewTableExistsWaiter(client, func(o *dynamodb.TableExistsWaiterOptions) { o.MinDelay = time.Second })
	must(t, restored.Wait(t.Context(), &dynamodb.DescribeTableInput{TableName: &name}, time.Minute))
	_, err = client.UpdateTimeToLive(t.Context(), &dynamodb.UpdateTimeToLiveInput{
		TableName: &name, TimeToLiveSpecification: &tabletypes.TimeToLiveSpecification{Enabled: aws.Bool(true), AttributeName: aws.String("ttl")},
	})
	must(t, err)
	_, err = client.UpdateContinuousBackups(t.Context(), &dynamodb.UpdateContinuousBackupsInput{
		TableName: &name, PointInTimeRecoverySpecification: &tabletypes.PointInTimeRecoverySpecification{PointInTimeRecoveryEnabled: aws.Bool(true)},
	})
	must(t, err)
	_, err = client.UpdateTable(t.Context(), &dynamodb.UpdateTableInput{TableName: &name, DeletionProtectionEnabled: aws.Bool(true)})
	must(t, err)
}
