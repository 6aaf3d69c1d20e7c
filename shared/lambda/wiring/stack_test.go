package wiring_test

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/emulator/sqstest"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/lambda/wiring"
)

const (
	edgeSecret = "the-word-of-the-edge"
	secretARN  = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:edge"

	aelosSecret = "the-word-that-admission-tokens-are-signed-with"
	aelosARN    = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:aelos"
)

// stack is the local stack behind CloudFront and API Gateway.
type stack struct {
	*inprocess.Stack
	*apigwtest.Emulator
	t   *testing.T
	fcm *pushtest.FCM // nil without fcmDirectly
	log *transcript.Log

	ahead           atomic.Int64 // nanoseconds by which the relay's clock is ahead
	dropDisconnects atomic.Bool  // $disconnect does not reach the function
	disconnects     atomic.Int64 // counts those events, dropped or not
	callsOfConnect  atomic.Int64 // counts the calls of functions/connect to AWS
}

// open builds a stack. With binary the front carries binary messages, and with direct there is no
// ingress queue. env holds further settings.
func open(t *testing.T, binary, direct bool, env ...string) *stack {
	return openWith(t, binary, inprocess.Options{Direct: direct, Env: env})
}

func openWith(t *testing.T, binary bool, o inprocess.Options) *stack {
	h := &stack{t: t, log: &transcript.Log{}}
	o.Env = append([]string{"BLINDPOST_ORIGIN_SECRET_ARN=" + secretARN, "UNRELATED=x"}, o.Env...)
	o.Secrets = map[string]string{
		secretARN: "an-older-word\n" + edgeSecret,
		aelosARN:  strings.Repeat("an older one ", 3) + "\n" + aelosSecret,
	}
	o.NoSchedule = true
	o.Now = func() time.Time { return time.Now().Add(time.Duration(h.ahead.Load())) }
	o.Log = slog.New(slog.NewJSONHandler(h.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	o.OnQueue = func(q *sqstest.Queue) {
		q.Repeat = 0.2
		// The suites drop many connections as soon as they open, and each occupies an invocation that waits for it
		// (gateway.UntilOpen). Such a load needs a higher max-concurrency-message than the default for a household.
		q.Concurrency = 200
	}
	o.OnInvoke = h.invoke
	onCall := o.OnCall
	o.OnCall = func(ctx context.Context, c inprocess.Call, do func() error) error {
		if c.Process.Function == wiring.Connect {
			h.callsOfConnect.Add(1)
		}
		if err := c.CheckKinds(); err != nil {
			t.Error(err)
		}
		if onCall != nil {
			return onCall(ctx, c, do)
		}
		return do()
	}
	if slices.Contains(o.Env, fcmDirectly) {
		h.addFCM(&o)
	}
	var err error
	h.Stack, err = inprocess.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		h.Stack.Close()
		for _, denied := range h.Denied() {
			t.Error(denied)
		}
	})
	routes := h.Routes()
	routes.Edge = edgeSecret
	routes.Binary = binary
	h.Emulator = apigwtest.Start(t, routes)
	if err := h.Start(h.Callback(), h.Connections()); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *stack) addFCM(o *inprocess.Options) {
	var err error
	h.fcm, err = pushtest.NewFCM(nil)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(h.fcm.Close)
	h.fcm.AnyFID = true
	o.Env = append(o.Env, "BLINDPOST_PUSH_FCM_URL="+h.fcm.URL())
	o.Secrets[fcmARN] = h.fcm.Account()
	o.RootCAs = h.fcm.Roots()
	o.JobsQueue = true // a deployment that pushes without SNS has it
}

func (h *stack) invoke(i *inprocess.Invocation) ([]byte, error) {
	if i.Trigger == inprocess.DisconnectRoute {
		isDropped := h.dropDisconnects.Load()
		h.disconnects.Add(1)
		if isDropped {
			return nil, nil
		}
	}
	out, err := i.Run()
	if i.Trigger == inprocess.HTTPRoute && err != nil {
		h.t.Errorf("functions/connect failed for an HTTP request: %v", err)
	}
	return out, err
}

// fcmDirectly is a setting with which Android phones are woken through FCM and not SNS. SNS
// takes no installation ids, which is what Agentknock's app has.
const (
	fcmARN      = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:fcm"
	fcmDirectly = "BLINDPOST_PUSH_FCM_ACCOUNT_ARN=" + fcmARN
)

// httpAPI starts an emulated HTTP API between CloudFront and functions/connect.
func (h *stack) httpAPI() *httptest.Server {
	s := httptest.NewTLSServer(h.EndpointsAPI(edgeSecret))
	h.t.Cleanup(s.Close)
	return s
}
