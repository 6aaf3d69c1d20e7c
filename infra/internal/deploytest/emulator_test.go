//go:build others && linux

package deploytest

import (
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/shared/proof/port"
)

const (
	region      = "us-east-1"
	assetBucket = "cdk-hnb659fds-assets-000000000000-" + region
)

// owner is ministack's root user.
var owner = aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}

// emulator is a running ministack that enforces IAM.
type emulator struct {
	endpoint string
	proxy    string // fails the test for each request that would leave this machine
	config   aws.Config
	stacks   *cloudformation.Client
}

func startEmulator(t *testing.T) *emulator {
	t.Helper()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a process has tried to reach %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	address, dir := port.Reserve(t), t.TempDir()
	e := &emulator{endpoint: "http://" + address, proxy: proxy.URL}
	e.config = aws.Config{Region: region, Credentials: credentials.StaticCredentialsProvider{Value: owner}, BaseEndpoint: &e.endpoint}
	e.stacks = cloudformation.NewFromConfig(e.config)

	host, number, err := net.SplitHostPort(address)
	must(t, err)
	// The functions inherit this environment.
	p := start(t, "ministack", append(e.clientEnvironment(),
		"BIND_HOST="+host, "GATEWAY_PORT="+number, "AUTH=true", "SFTP_ENABLED=0", "IOT_MTLS_ENABLED=0",
		"DOCKER_HOST=unix://"+filepath.Join(dir, "no-docker.sock"), "HOME="+dir, "TMPDIR="+dir, "S3_DATA_DIR="+filepath.Join(dir, "s3"),
	), *python, "-m", "ministack")
	p.expect("Running on")
	return e
}

// clientEnvironment has nothing of the developer's AWS configuration.
func (e *emulator) clientEnvironment() []string {
	return []string{
		"PATH=" + os.Getenv("PATH"), "AWS_ENDPOINT_URL=" + e.endpoint, "AWS_REGION=" + region,
		"AWS_ACCESS_KEY_ID=" + owner.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + owner.SecretAccessKey,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		"HTTP_PROXY=" + e.proxy, "HTTPS_PROXY=" + e.proxy, "NO_PROXY=127.0.0.1,localhost",
	}
}

// deploy does what `cdk bootstrap` and `cdk deploy` do, and returns the outputs of the stack.
func (e *emulator) deploy(t *testing.T, a assembly, f front) map[string]string {
	t.Helper()
	ctx := t.Context()
	a.adapt(t, e.endpoint, f.url)
	must(t, request{service: "s3", method: http.MethodPut, url: e.endpoint + "/" + assetBucket}.send(ctx, owner))
	must(t, request{
		service: "ssm", method: http.MethodPost, url: e.endpoint,
		header: http.Header{"X-Amz-Target": {"AmazonSSM.PutParameter"}, "Content-Type": {"application/x-amz-json-1.1"}},
		body:   `{"Name": "/cdk-bootstrap/hnb659fds/version", "Type": "String", "Value": "30"}`,
	}.send(ctx, owner))
	for key, archive := range a.packages {
		must(t, request{service: "s3", method: http.MethodPut, url: e.endpoint + "/" + assetBucket + "/" + key, body: archive}.send(ctx, owner))
	}

	_, err := e.stacks.CreateStack(ctx, &cloudformation.CreateStackInput{
		StackName: aws.String(stackName), TemplateBody: aws.String(encode(t, a.template)),
		Capabilities: []types.Capability{types.CapabilityCapabilityIam},
	})
	must(t, err)
	created, err := cloudformation.NewStackCreateCompleteWaiter(e.stacks, func(o *cloudformation.StackCreateCompleteWaiterOptions) {
		o.MinDelay, o.MaxDelay = pollInterval, pollInterval
	}).WaitForOutput(ctx, describeStack, patience)
	if err != nil {
		t.Fatalf("the stack was not created: %v\n%s", err, e.failedEvents(t))
	}
	outputs := map[string]string{}
	for _, o := range created.Stacks[0].Outputs {
		outputs[*o.OutputKey] = *o.OutputValue
	}
	return outputs
}

const pollInterval = 200 * time.Millisecond

var describeStack = &cloudformation.DescribeStacksInput{StackName: aws.String(stackName)}

func (e *emulator) deleteStack(t *testing.T) {
	t.Helper()
	_, err := e.stacks.DeleteStack(t.Context(), &cloudformation.DeleteStackInput{StackName: aws.String(stackName)})
	must(t, err)
	err = cloudformation.NewStackDeleteCompleteWaiter(e.stacks, func(o *cloudformation.StackDeleteCompleteWaiterOptions) {
		o.MinDelay, o.MaxDelay = pollInterval, pollInterval
	}).Wait(t.Context(), describeStack, patience)
	if err != nil {
		t.Fatalf("the stack was not deleted: %v\n%s", err, e.failedEvents(t))
	}
}

func (e *emulator) failedEvents(t *testing.T) string {
	t.Helper()
	out, err := e.stacks.DescribeStackEvents(t.Context(), &cloudformation.DescribeStackEventsInput{StackName: aws.String(stackName)})
	if err != nil {
		return err.Error()
	}
	var lines []string
	for _, event := range out.StackEvents {
		if strings.HasSuffix(string(event.ResourceStatus), "_FAILED") {
			lines = append(lines, aws.ToString(event.LogicalResourceId)+": "+aws.ToString(event.ResourceStatusReason))
		}
	}
	return strings.Join(lines, "\n")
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

// apiPath is where ministack serves an API.
func apiPath(id string) string { return "/_aws/execute-api/" + id }

// front terminates TLS before the emulator, because the commands refuse plain WebSocket.
type front struct {
	url string
	ca  string // file with its certificate
}

func startFront(t *testing.T, e *emulator) front {
	t.Helper()
	target, err := url.Parse(e.endpoint)
	must(t, err)
	server := httptest.NewTLSServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
	t.Cleanup(server.Close)
	f := front{url: "wss://" + server.Listener.Addr().String(), ca: filepath.Join(t.TempDir(), "front.crt")}
	must(t, os.WriteFile(f.ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return f
}
