//go:build others && linux

package deploytest

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/internal/aws/awsstack"
	"blindpost/internal/test/harness"
)

const port = "4566" // free, because the test has a network of its own

// owner is ministack's root user.
var owner = aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}

// emulator is a region of a running ministack that enforces IAM, and answers under AWS's host names.
type emulator struct {
	authority
	dns    *zone
	faults string // directory
	pushes string // directory
	http   *http.Client
	config aws.Config
	// edge is the WebSocket API to which ownDomain leads.
	edge *atomic.Pointer[url.URL]
}

func startEmulator(t *testing.T) *emulator {
	t.Helper()
	e := &emulator{dns: startNetwork(t), authority: newAuthority(t), faults: t.TempDir(), pushes: t.TempDir(), edge: new(atomic.Pointer[url.URL])}
	e.http = &http.Client{Transport: &http.Transport{TLSClientConfig: e.client}}
	e.config = aws.Config{Credentials: credentials.StaticCredentialsProvider{Value: owner}, HTTPClient: e.http}

	proxy := harness.BufferBody(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			host := strings.TrimSuffix(r.In.Host, ":443")
			if !strings.HasSuffix(host, ".amazonaws.com") && !strings.HasSuffix(host, ".api.aws") {
				t.Errorf("a process has tried to reach %s", r.In.Host)
			}
			r.SetURL(&url.URL{Scheme: "http", Host: "127.0.0.1:" + port})
			r.SetXForwarded()
			r.Out.Host = r.In.Host // which is signed
		},
		Transport: &http.Transport{MaxIdleConnsPerHost: 32},
		ErrorLog:  log.New(io.Discard, "", 0),
	})
	cloudFront := e.newCloudFront()
	e.serve(t, "127.0.0.1:443", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Host == "cloudformation."+deniedRegion+".amazonaws.com":
			denyByServiceControlPolicy(w)
		case r.Host == ownDomain:
			proxy.ServeHTTP(w, throughEdge(r, e.edge.Load()))
		case r.Host == edgeDomain || strings.HasSuffix(r.Host, ".cloudfront.net"):
			cloudFront.ServeHTTP(w, r)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))

	// emulator.py says which of these variables reach the functions.
	dir := t.TempDir()
	p := start(t, []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir, "SSL_CERT_FILE=" + e.file, "AWS_EC2_METADATA_DISABLED=true",
		"BIND_HOST=127.0.0.1", "GATEWAY_PORT=" + port, "AUTH=true", "SFTP_ENABLED=0", "IOT_MTLS_ENABLED=0", "FAULTS=" + e.faults,
		"DOCKER_HOST=unix://" + filepath.Join(dir, "no-docker.sock"), "S3_DATA_DIR=" + filepath.Join(dir, "s3"),
		"NODE_PATH=" + *nodePath, "NODE_EXTRA_CA_CERTS=" + e.file, "PUSHES=" + e.pushes,
	}, *python, "testdata/emulator.py")
	p.Line("Running on")
	return e
}

// in returns another region. Each scenario has its own, because the logging role belongs to a region.
func (e *emulator) in(region string) *emulator {
	regional := *e
	regional.config.Region = region
	return &regional
}

// deleteFunctions deletes the region's functions and their event sources. The emulator would go on polling for them and
// running their schedules, which slows down all later scenarios.
func (e *emulator) deleteFunctions(t *testing.T) {
	ctx := context.Background() // that of the test ends before its cleanup
	client := lambda.NewFromConfig(e.config)
	sources, err := client.ListEventSourceMappings(ctx, &lambda.ListEventSourceMappingsInput{})
	must(t, err)
	for _, source := range sources.EventSourceMappings {
		_, err := client.DeleteEventSourceMapping(ctx, &lambda.DeleteEventSourceMappingInput{UUID: source.UUID})
		must(t, err)
	}
	functions, err := client.ListFunctions(ctx, &lambda.ListFunctionsInput{})
	must(t, err)
	for _, function := range functions.Functions {
		_, err := client.DeleteFunction(ctx, &lambda.DeleteFunctionInput{FunctionName: function.FunctionName})
		must(t, err)
	}
}

// clientEnvironment has nothing of the developer's AWS configuration, and names no endpoint.
func (e *emulator) clientEnvironment(as aws.Credentials) []string {
	return []string{
		"SSL_CERT_FILE=" + e.file, "NODE_EXTRA_CA_CERTS=" + e.file, "AWS_REGION=" + e.config.Region,
		"AWS_ACCESS_KEY_ID=" + as.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + as.SecretAccessKey,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
	}
}

// inject turns on a fault of testdata/emulator.py for a stack, until the returned function is called.
//
//	app          the web app answers 500
//	poller       the event source does not poll
//	route        the route from $default to SQS is broken; the argument is one of those in brokenRoute
//	access-log   API Gateway refuses every stage with an access log
//	logging-role API Gateway refuses the region's logging role
//	newer        the functions seem to have the variable in the argument, as those of a later version may
//
// These take the name of a region in place of the stack's:
//
//	new-account  Lambda refuses more than 512 MB and reserved concurrency, and API Gateway the first access log with a new role
//	no-http-apis API Gateway refuses to create an HTTP API
//	concurrency  Lambda reports the argument as the account's quota of concurrent executions
func (e *emulator) inject(t *testing.T, stack, fault, argument string) (repair func()) {
	t.Helper()
	file := filepath.Join(e.faults, stack+"."+fault)
	must(t, os.WriteFile(file, []byte(argument), 0o600))
	return func() { must(t, os.Remove(file)) }
}

// failFunction has CloudFormation fail an operation on a function, such as update-Sweeper, until the returned function is
// called. The operation is create, update or delete, and passes says how often it works first. The fault holds only in this
// region, because scenarios in other regions update stacks of the same name at the same time.
func (e *emulator) failFunction(t *testing.T, stack, operation, passes string) (repair func()) {
	t.Helper()
	return e.inject(t, stack, operation+"."+e.config.Region, passes)
}

// addDeadLetter puts a record into a dead-letter queue, because SQS takes hours to move one that is never handled.
func (e *emulator) addDeadLetter(t *testing.T, queueURL string) (body string) {
	t.Helper()
	body = "unreadable"
	_, err := sqs.NewFromConfig(e.config).SendMessage(t.Context(), &sqs.SendMessageInput{
		QueueUrl:               &queueURL,
		MessageBody:            &body,
		MessageGroupId:         aws.String("connection"),
		MessageDeduplicationId: aws.String("frame"),
	})
	must(t, err)
	return body
}

func (e *emulator) queueLength(t *testing.T, queueURL string) string {
	t.Helper()
	const length = sqstypes.QueueAttributeNameApproximateNumberOfMessages
	out, err := sqs.NewFromConfig(e.config).GetQueueAttributes(t.Context(), &sqs.GetQueueAttributesInput{
		QueueUrl: &queueURL, AttributeNames: []sqstypes.QueueAttributeName{length},
	})
	must(t, err)
	return out.Attributes[string(length)]
}

// outputs returns nil if there is no such stack.
func (e *emulator) outputs(t *testing.T, stack string) map[string]string {
	t.Helper()
	out, err := cloudformation.NewFromConfig(e.config).DescribeStacks(t.Context(), &cloudformation.DescribeStacksInput{StackName: &stack})
	if awsstack.IsMissing(err) {
		return nil
	}
	must(t, err)
	outputs := map[string]string{}
	for _, o := range out.Stacks[0].Outputs {
		outputs[*o.OutputKey] = *o.OutputValue
	}
	return outputs
}
