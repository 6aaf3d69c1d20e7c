//go:build others && linux

package deploytest

import (
	"crypto/tls"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"blindpost/internal/awsstack"
	"blindpost/shared/proof/port"
)

const region = "us-east-1"

// owner is ministack's root user.
var owner = aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"}

// emulator is a running ministack that enforces IAM.
type emulator struct {
	endpoint  string
	proxy     string      // fails the test for each request that would leave this machine
	adapter   string      // URL at which deployments reach it
	front, ca string      // address of its TLS front, and a file with that certificate
	tls       *tls.Config // trusts it
	config    aws.Config
	stacks    *cloudformation.Client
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

	e.startFront(t)

	host, number, err := net.SplitHostPort(address)
	must(t, err)
	// The functions inherit this environment.
	p := start(t, "ministack", append(e.clientEnvironment(e.endpoint), "PATH="+os.Getenv("PATH"),
		"BIND_HOST="+host, "GATEWAY_PORT="+number, "AUTH=true", "SFTP_ENABLED=0", "IOT_MTLS_ENABLED=0",
		"DOCKER_HOST=unix://"+filepath.Join(dir, "no-docker.sock"), "HOME="+dir, "TMPDIR="+dir, "S3_DATA_DIR="+filepath.Join(dir, "s3"),
	), *python, "-m", "ministack")
	p.expect("Running on")
	e.startAdapter(t)
	return e
}

// clientEnvironment has nothing of the developer's AWS configuration.
func (e *emulator) clientEnvironment(endpoint string) []string {
	return []string{
		"SSL_CERT_FILE=" + e.ca, "AWS_ENDPOINT_URL=" + endpoint, "AWS_REGION=" + region,
		"AWS_ACCESS_KEY_ID=" + owner.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + owner.SecretAccessKey,
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		"HTTP_PROXY=" + e.proxy, "HTTPS_PROXY=" + e.proxy, "NO_PROXY=127.0.0.1,localhost",
	}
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

// startFront terminates TLS before the emulator, because the commands refuse plain WebSocket. All TLS servers of package
// httptest have the same certificate.
func (e *emulator) startFront(t *testing.T) {
	t.Helper()
	server := httptest.NewTLSServer(e.forward(t))
	t.Cleanup(server.Close)
	e.front, e.ca = server.Listener.Addr().String(), filepath.Join(t.TempDir(), "front.crt")
	e.tls = server.Client().Transport.(*http.Transport).TLSClientConfig
	must(t, os.WriteFile(e.ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
}

func (e *emulator) forward(t *testing.T) http.Handler {
	t.Helper()
	target, err := url.Parse(e.endpoint)
	must(t, err)
	return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(target)
		r.Out.Host = r.In.Host // which is signed
	}}
}

// outputs returns nil if there is no such stack.
func (e *emulator) outputs(t *testing.T, stack string) map[string]string {
	t.Helper()
	out, err := e.stacks.DescribeStacks(t.Context(), &cloudformation.DescribeStacksInput{StackName: &stack})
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
