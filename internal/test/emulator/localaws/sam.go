//go:build unix

package localaws

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// SAM runs the functions in Docker containers with the AWS SAM CLI (`sam local start-lambda`), using
// the template and the image that .ci/sam has made.
type SAM struct {
	// Host is this machine as containers see it.
	Host string
	// Listen is the address that Host leads to. The emulators listen there, and so must the
	// callback listener of a front.
	Listen string

	root, address string
	process       rig.Process
}

const (
	samImage       = "blindpost-lambda"
	samStartWithin = 5 * time.Minute
	frontSecretARN = "arn:aws:secretsmanager:" + Region + ":" + account + ":secret:front-AbCdEf"
)

// SAMInvoke is the shell command that invokes one function against the emulators of an open stack.
const SAMInvoke = `AWS_ACCESS_KEY_ID=local AWS_SECRET_ACCESS_KEY=local .ci/infra sam local invoke Connect \
    --event functions/connect/testdata/connect.json --env-vars cdk.out/sam-env.json \
    --invoke-image ` + samImage + ` --skip-pull-image`

// SAMPlainInvoke does the same with the user's own SAM CLI, which takes the rest from samconfig.toml.
const SAMPlainInvoke = "sam local invoke Connect --event functions/connect/testdata/connect.json"

// NewSAM prepares a SAM whose Invoke API listens at address. Open starts it.
func NewSAM(root, address string) (*SAM, error) {
	bridge, err := net.InterfaceByName("docker0")
	if err != nil {
		// Docker Desktop has its bridge in a virtual machine, and forwards this name to loopback.
		return &SAM{Host: "host.docker.internal", Listen: "127.0.0.1", root: root, address: address}, nil //nolint:nilerr // see above
	}
	addresses, err := bridge.Addrs()
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil {
			return &SAM{Host: n.IP.String(), Listen: n.IP.String(), root: root, address: address}, nil
		}
	}
	return nil, errors.Join(errors.New("failed to find the address of Docker's bridge"), err)
}

// anyPort returns a listen address at which the functions can reach an emulator.
func (o Options) anyPort() string {
	if o.SAM != nil {
		return o.SAM.Listen + ":0"
	}
	return "127.0.0.1:0"
}

// withSecretByARN moves the fronts' secret into Secrets Manager, because a container cannot read
// this machine's files.
func (o Options) withSecretByARN() (Options, error) {
	word, err := os.ReadFile(o.SecretFile)
	secrets := map[string]string{frontSecretARN: string(word)}
	maps.Copy(secrets, o.Secrets)
	o.Secrets = secrets
	o.Env = slices.Concat(o.Env, []string{"BLINDPOST_CALLBACK_SECRET_ARN=" + frontSecretARN})
	return o, err
}

// startSAM starts SAM and waits until every function answers. SAM does not poll queues, so our Lambda
// emulator keeps receiving the invocations and forwards them.
func (h *Stack) startSAM() error {
	s := h.o.SAM
	host, number, err := net.SplitHostPort(s.address)
	if err != nil {
		return err
	}
	// Another program at this address would answer in SAM's place.
	if err := port.CheckFree(s.address); err != nil {
		return err
	}
	// Of these, SAM gives each function the variables that the template declares for it.
	values := map[string]string{
		"BLINDPOST_API_CALLBACK_URL":               "https://api.invalid/prod",
		"AWS_ENDPOINT_URL_APIGATEWAYMANAGEMENTAPI": h.url + connectionsPath,
		// The template may have the settings of the user's own stack, from cdk.json.
		"BLINDPOST_ADMISSION": "open",
		"BLINDPOST_BRAKE":     "false",
	}
	for _, v := range h.Environment {
		name, value, _ := strings.Cut(v, "=")
		values[name] = value
	}
	text, err := json.MarshalIndent(map[string]any{"Parameters": values}, "", "  ")
	if err != nil {
		return err
	}
	file := filepath.Join(s.root, "cdk.out", "sam-env.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}
	// SAM hands its credentials to the functions, so it must not see real ones.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AWS_") || strings.HasPrefix(v, "BLINDPOST_") })
	s.process = rig.Process{
		Binary: filepath.Join(s.root, ".ci", "infra"), Output: h.o.Log,
		Args: []string{
			"sam", "local", "start-lambda", "--host", host, "--port", number, "--region", Region, "--env-vars", file,
			"--template", filepath.Join(s.root, "cdk.out", "sam-running.json"),
			"--invoke-image", samImage, "--skip-pull-image", "--warm-containers", "LAZY",
		},
		Env: append(env, "AWS_ACCESS_KEY_ID=local", "AWS_SECRET_ACCESS_KEY=local"),
	}
	if _, err := s.process.Start(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), samStartWithin)
	defer cancel()
	for name := range Names {
		if err := s.warm(ctx, name); err != nil {
			return fmt.Errorf("failed to start %s in SAM: %w", name, err)
		}
		h.Lambda.Add(FunctionSpec{Name: name, Elsewhere: s.invoke})
	}
	return nil
}

// connectionsPath is where API Gateway's @connections is emulated, for the connections of sample events.
const connectionsPath = "/connections"

// connectionIsGone answers as API Gateway does for a connection that has ended. When the relay closes it, the functions
// also get its $disconnect. They would otherwise remember its id, and refuse the same sample event the next time.
func (h *Stack) connectionIsGone(w http.ResponseWriter, r *http.Request) {
	awsError(w, http.StatusGone, "GoneException")
	if r.Method != http.MethodDelete {
		return
	}
	ctx := context.WithoutCancel(r.Context())
	event := disconnectEvent(path.Base(r.URL.Path))
	go func() { _, _ = h.Lambda.Invoke(ctx, "Disconnect", []byte(event)) }() // by best effort, as on AWS
}

func disconnectEvent(connection string) string {
	return fmt.Sprintf(`{"requestContext": {"eventType": "DISCONNECT", "connectionId": %q, "domainName": "api.invalid", "stage": "prod"}}`, connection)
}

// idleEvents are valid events that leave a function nothing to do: a request that is no upgrade, empty
// batches, and the end of a connection that never was.
var idleEvents = map[string]string{
	"Connect":    `{"rawPath": "/v1/ws", "requestContext": {"http": {"method": "GET", "path": "/v1/ws"}}}`,
	"Message":    `{"Records": []}`,
	"Sweeper":    `{"Records": []}`,
	"Disconnect": disconnectEvent("warmUpWarmUpAAA="),
}

// warm starts the container of a function, which takes longer than a client waits. Only a
// function that has accepted its settings can answer.
func (s *SAM) warm(ctx context.Context, name string) error {
	for {
		res, err := s.invoke(ctx, name, []byte(idleEvents[name]))
		if err == nil && (res.Error != "" || !json.Valid(res.Payload) || bytes.Contains(res.Payload, []byte(`"errorType"`))) {
			return fmt.Errorf("it answers %q", res.Payload)
		}
		if dial := new(net.OpError); !errors.As(err, &dial) || ctx.Err() != nil {
			return err
		}
		select {
		case <-s.process.Ended():
			return errors.Join(errors.New("sam has ended"), s.process.Err())
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (s *SAM) invoke(ctx context.Context, name string, payload []byte) (Result, error) {
	url := "http://" + s.address + "/2015-03-31/functions/" + name + "/invocations"
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(payload))
	if err != nil {
		return Result{}, err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return Result{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("sam answers %s: %s", res.Status, body)
	}
	return Result{Payload: body, Error: res.Header.Get("X-Amz-Function-Error")}, err
}

// stop lets SAM remove its containers.
func (s *SAM) stop() { _ = s.process.End(syscall.SIGTERM) }
