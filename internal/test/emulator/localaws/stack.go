//go:build unix

package localaws

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/sqstest"
	"blindpost/shared/table/dynamo"
)

// Options configure a stack. Dynamo, Binaries, Fronts and SecretFile are required.
type Options struct {
	Dynamo *Dynamo
	// Binaries is the folder that Build has built into.
	Binaries string
	// Fronts lists, separated by commas, the callback URLs of the processes that hold the WebSockets
	// in place of API Gateway. SecretFile holds the secret that authenticates the functions to them.
	Fronts     string
	SecretFile string
	// Env are further settings of the functions.
	Env []string
	// Secrets are the secrets in Secrets Manager, by their ARN.
	Secrets map[string]string
	// NoSNS leaves out the SNS applications, so that Env can configure direct pushes.
	NoSNS bool
	// LambdaAddress is where the Invoke API listens; default is any port.
	LambdaAddress string
	// JobsQueue gives jobs a queue of their own, as the setting jobs-queue does. NoSNS and SAM
	// bring it anyway.
	JobsQueue bool
	// Processes is how many there are of each function at most; default 12.
	Processes int
	// IngressVisibility and JobsVisibility are the visibility timeouts of the queues,
	// by default those of the stack: 90 s and 6 minutes. IngressAttempts and JobsAttempts
	// are how often a message is tried, by default as in the stack too.
	IngressVisibility, JobsVisibility time.Duration
	IngressAttempts, JobsAttempts     int
	// Repeat is the share of jobs that their own queue delivers twice.
	Repeat float64
	// SweepEvery is the time between two events of the schedule; default 5 min.
	SweepEvery time.Duration
	// SAM runs the functions in its containers. Binaries and Processes do not count then.
	SAM *SAM
	// Log gets what the functions write.
	Log io.Writer
}

// Stack is the running functions with the emulators around them.
type Stack struct {
	Lambda *Lambda
	Queues *sqstest.Server
	// Jobs and Ingress are the queues as Queues knows them, IngressURL as clients do.
	Jobs, Ingress, IngressURL string
	// Table is the name of the table.
	Table string

	// Environment holds the functions' environment variables.
	Environment []string

	o       Options
	table   *tableProxy
	sns     *snsServer
	url     string
	servers []*http.Server
	cancel  context.CancelFunc
	sources sync.WaitGroup
}

// Open starts a stack with a table of its own.
func Open(o Options) (_ *Stack, err error) {
	o = o.withDefaults()
	if o.SAM != nil {
		if o, err = o.withSecretByARN(); err != nil {
			return nil, err
		}
	}
	h := &Stack{o: o, Queues: sqstest.NewServer(1), sns: &snsServer{tokens: map[string]string{}}}
	defer func() {
		if err != nil {
			h.Close()
		}
	}()
	h.Table = fmt.Sprintf("blindpost-%d", time.Now().UnixNano())
	client := dynamodb.New(dynamodb.Options{
		Region: Region, BaseEndpoint: aws.String(o.Dynamo.URL), Credentials: credentials.NewStaticCredentialsProvider(dummyKey, "local", ""),
	})
	if err := dynamo.CreateTable(context.Background(), client, h.Table); err != nil {
		return nil, err
	}
	if h.table, err = newTableProxy(o.Dynamo.URL); err != nil {
		return nil, err
	}
	if h.Lambda, err = NewLambda(o.LambdaAddress, o.Log); err != nil {
		return nil, err
	}
	h.Jobs = h.Queues.Create(sqstest.Queue{Name: "jobs", Visibility: o.JobsVisibility, MaxReceive: o.JobsAttempts, Repeat: o.Repeat})
	receives := cmp.Or(o.IngressAttempts, stackspec.IngressReceives(o.hasJobsQueue()))
	h.Ingress = h.Queues.Create(sqstest.Queue{Name: "ingress.fifo", Visibility: o.IngressVisibility, MaxReceive: receives})
	tableURL, err := h.serve(h.table)
	if err != nil {
		return nil, err
	}
	if h.url, err = h.serve(h.services()); err != nil {
		return nil, err
	}
	h.IngressURL = h.url + "/" + account + "/ingress.fifo"
	h.Environment = h.environment(tableURL)
	for name, folder := range Names {
		h.Lambda.Add(FunctionSpec{
			Name: name, Binary: filepath.Join(o.Binaries, folder, "bootstrap"), Env: h.Environment,
			Timeout: stackspec.Timeout(folder), Processes: o.Processes,
		})
	}
	if o.SAM != nil {
		if err := h.startSAM(); err != nil {
			return nil, err
		}
	}
	var ctx context.Context
	ctx, h.cancel = context.WithCancel(context.Background())
	h.source(ctx, h.Jobs, "Sweeper")
	h.source(ctx, h.Ingress, "Message")
	h.sources.Go(func() { h.schedule(ctx) })
	return h, nil
}

// hasJobsQueue is true with SAM, because its template has the SNS applications, which imply that queue. The functions
// would otherwise keep the template's URL for it, which leads to a closed port.
func (o Options) hasJobsQueue() bool { return o.JobsQueue || o.NoSNS || o.SAM != nil }

func (o Options) withDefaults() Options {
	if o.LambdaAddress == "" {
		o.LambdaAddress = o.anyPort()
	}
	if o.Processes == 0 {
		o.Processes = 12
	}
	if o.IngressVisibility == 0 {
		o.IngressVisibility = stackspec.Visibility("message")
	}
	if o.JobsVisibility == 0 {
		o.JobsVisibility = stackspec.Visibility("sweeper")
	}
	if o.JobsAttempts == 0 {
		o.JobsAttempts = stackspec.JobsReceives
	}
	if o.SweepEvery == 0 {
		o.SweepEvery = 5 * time.Minute
	}
	if o.Log == nil {
		o.Log = io.Discard
	}
	return o
}

// Close ends everything.
func (h *Stack) Close() {
	if h.cancel != nil {
		h.cancel()
	}
	if h.Lambda != nil {
		h.Lambda.Close()
	}
	if h.o.SAM != nil {
		h.o.SAM.stop()
	}
	h.sources.Wait()
	for _, s := range h.servers {
		_ = s.Close()
	}
	if h.table != nil {
		h.table.proxy.Transport.(*http.Transport).CloseIdleConnections()
	}
}

// FailTable injects into each table request the fault that f returns. A nil f ends the faults.
func (h *Stack) FailTable(f func(operation string, request []byte) TableFault) { h.table.fail(f) }

// FailQueues has the queues answer with 503 where f is true; nil ends that.
func (h *Stack) FailQueues(f func(action string) bool) {
	if f == nil {
		h.Queues.Fail(nil)
		return
	}
	h.Queues.Fail(func(action string) error {
		if f(action) {
			return errUnavailable
		}
		return nil
	})
}

// Pushes returns the pushes sent so far.
func (h *Stack) Pushes() []Push { return h.sns.all() }

// Sweep invokes the sweeper once, as the schedule does.
func (h *Stack) Sweep(ctx context.Context) error {
	event := events.CloudWatchEvent{
		Version: "0", ID: "sweep", DetailType: "Scheduled Event", Source: "aws.events", AccountID: account, Region: Region,
		Time: time.Now(), Resources: []string{"arn:aws:events:" + Region + ":" + account + ":rule/blindpost-sweep"}, Detail: json.RawMessage("{}"),
	}
	payload, err := json.Marshal(event)
	if err != nil {
		return err
	}
	res, err := h.Lambda.Invoke(ctx, "Sweeper", payload)
	if err == nil && res.Error != "" {
		err = errors.New("the sweep failed")
	}
	return err
}

// environment returns the environment variables, which are the same for all functions.
func (h *Stack) environment(tableURL string) []string {
	env := []string{
		"AWS_ENDPOINT_URL_DYNAMODB=" + tableURL, "AWS_ENDPOINT_URL_SQS=" + h.url, "AWS_ENDPOINT_URL_SNS=" + h.url + "/sns",
		"AWS_ENDPOINT_URL_SECRETS_MANAGER=" + h.url + "/secrets",
		"BLINDPOST_TABLE=" + h.Table, "BLINDPOST_ADMISSION=open",
		"BLINDPOST_INGRESS_QUEUE_URL=" + h.IngressURL,
		"BLINDPOST_FRONTS=" + h.o.Fronts, "BLINDPOST_CALLBACK_SECRET_FILE=" + h.o.SecretFile,
		"BLINDPOST_LOG_LEVEL=debug", fmt.Sprintf("BLINDPOST_INGRESS_ATTEMPTS=%d", cmp.Or(h.o.IngressAttempts, stackspec.IngressAttempts)),
	}
	if !h.o.NoSNS {
		env = append(env, "BLINDPOST_SNS_IOS_ARN="+IOSApplication, "BLINDPOST_SNS_ANDROID_ARN="+AndroidApplication)
	}
	if h.o.hasJobsQueue() {
		env = append(env, "BLINDPOST_JOBS_QUEUE_URL="+h.url+"/"+account+"/jobs")
	}
	return append(env, h.o.Env...)
}

func (h *Stack) services() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/sns/", h.sns)
	mux.Handle("/sns", h.sns)
	mux.HandleFunc(connectionsPath+"/", h.connectionIsGone)
	mux.Handle("/secrets", secretsServer(h.o.Secrets))
	mux.Handle("/", &sqsServer{h.Queues, map[string]string{"jobs": h.Jobs, "ingress.fifo": h.Ingress}})
	return mux
}

func (h *Stack) serve(handler http.Handler) (string, error) {
	l, err := net.Listen("tcp", h.o.anyPort())
	if err != nil {
		return "", fmt.Errorf("failed to listen: %w", err)
	}
	s := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	h.servers = append(h.servers, s)
	go func() { _ = s.Serve(l) }()
	if h.o.SAM != nil {
		return fmt.Sprintf("http://%s:%d", h.o.SAM.Host, l.Addr().(*net.TCPAddr).Port), nil
	}
	return "http://" + l.Addr().String(), nil
}

// source makes a queue the event source of a function. Its timeout is longer than any function's.
func (h *Stack) source(ctx context.Context, queue, function string) {
	h.sources.Go(func() {
		h.Queues.Poll(ctx, queue, 10*time.Minute, func(ctx context.Context, e events.SQSEvent) (out events.SQSEventResponse, err error) {
			payload, err := json.Marshal(e)
			if err != nil {
				return out, err
			}
			res, err := h.Lambda.Invoke(ctx, function, payload)
			if err != nil {
				return out, err
			}
			if res.Error != "" {
				return out, errors.New("the function failed")
			}
			return out, json.Unmarshal(res.Payload, &out)
		})
	})
}

func (h *Stack) schedule(ctx context.Context) {
	t := time.NewTicker(h.o.SweepEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			if err := h.Sweep(ctx); err != nil && ctx.Err() == nil {
				_, _ = fmt.Fprintln(h.o.Log, "sweep:", err)
			}
		case <-ctx.Done():
			return
		}
	}
}
