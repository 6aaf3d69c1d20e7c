package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"blindpost/internal/app/webapp/browser"
	"blindpost/internal/aws/functions"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/base/backoff"
	"blindpost/shared/settings"
)

// API Gateway's limits for a connection.
const (
	idleTimeout = 10 * time.Minute
	maxAge      = 2 * time.Hour
)

const (
	stagePath = "/" + apigwtest.Stage
	edgeARN   = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:edge"
)

const forwardedAdvice = "As on AWS, this app connects only to %s, even if pair is given --public-url. " +
	"With ssh -L, use the same port at both ends. BLINDPOST_TRY_LISTEN chooses the relay's port."

// server is the local stack behind API Gateway and the binary front.
type server struct {
	stack      *inprocess.Stack
	storage    storage
	api        *apigwtest.Emulator
	endpoint   *endpoint
	front      *binaryFront
	trace      *trace
	hints      *hints
	edgeSecret string       // "" without CloudFront
	ahead      atomic.Int64 // how far the stack's clock is ahead, in nanoseconds
}

func newServer(ctx context.Context, o options) (*server, error) {
	own, env := splitEnviron(o.environ)
	s := &server{}
	var err error
	s.endpoint, err = listen(own, o.stderr)
	if err != nil {
		return nil, err
	}
	s.storage, err = openStorage(ctx, own["DYNAMO_ENDPOINT"], dataFolder(o.blindpost, s.endpoint), s.now, o.stderr)
	if err != nil {
		s.endpoint.close()
		return nil, err
	}
	s.trace = newTrace(o.stdout, s.storage.table)
	if err := s.makeStack(o, env); err != nil {
		s.endpoint.close()
		s.storage.close()
		return nil, err
	}
	s.front = newBinaryFront(s.stack, s.endpoint, o.stderr)
	s.hints = &hints{trace: s.trace, relayURL: s.relayURL(), frontURL: s.front.url}
	routes := s.hints.watchRoutes(s.stack.Routes())
	routes.Edge = s.edgeSecret
	routes.IdleTimeout = idleTimeout
	routes.MaxAge = maxAge
	routes.Dispatch = apigwtest.Dispatch{Ordered: o.ordered, Refuse: cmp.Or(o.refuse, -1)}
	s.api = apigwtest.New(s.endpoint.listener.Addr().String(), routes)
	// The web app derives the relay's address from the callback address.
	err = s.stack.Start(s.endpoint.origin+stagePath, watchedConnections{s.api.Connections(), s.hints})
	if err == nil {
		err = s.front.open()
	}
	if err == nil && s.storage.folder != "" {
		s.resume(o.stderr)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	s.endpoint.serve(s)
	return s, nil
}

func (s *server) makeStack(o options, env []string) (err error) {
	if o.edge {
		s.edgeSecret = rand.Text()
		env = append(env, settings.Variable(settings.OriginSecretARN.Name)+"="+edgeARN)
	}
	if !isSet(env, settings.MaxLiveFrame) && !isSet(env, settings.Fronts) {
		// The binary front would raise the default, and API Gateway's address must behave like a stack without it.
		env = append(env, fmt.Sprintf("%s=%d", settings.Variable(settings.MaxLiveFrame.Name), functions.MaxFrame))
	}
	var level slog.LevelVar
	level.Set(slog.LevelWarn) // the lines of level info would bury the trace
	s.stack, err = inprocess.New(inprocess.Options{
		Env:         env,
		BinaryFront: true,
		Secrets:     map[string]string{edgeARN: s.edgeSecret},
		NoSchedule:  o.noSchedule,
		Table:       s.storage.table,
		Now:         s.now,
		Log:         slog.New(slog.NewJSONHandler(o.stderr, &slog.HandlerOptions{Level: &level})),
		OnStart:     s.trace.onStart,
		OnInvoke:    s.onInvoke,
		OnCall:      s.trace.onCall,
	})
	if err == nil && s.stack.Settings.IsSet(settings.LogLevel) {
		level.Set(settings.LogLevel.Of(s.stack.Settings))
	}
	return err
}

// now is the clock of the functions and the table.
func (s *server) now() time.Time { return time.Now().Add(time.Duration(s.ahead.Load())) }

func isSet(env []string, setting settings.Named) bool {
	return slices.ContainsFunc(env, func(entry string) bool {
		name, value, _ := strings.Cut(entry, "=")
		return name == settings.Variable(setting.It().Name) && value != ""
	})
}

func (s *server) onInvoke(i *inprocess.Invocation) ([]byte, error) {
	out, err := s.trace.onInvoke(i)
	if i.Trigger == inprocess.ConnectRoute {
		s.hints.explainConnect(out)
	}
	return out, err
}

func (s *server) relayURL() string {
	return "ws" + strings.TrimPrefix(s.endpoint.origin, "http") + stagePath
}

func (s *server) appURL() string { return s.endpoint.origin + browser.AppPath }

// ServeHTTP puts on one port the APIs that have a host name each on AWS.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.EqualFold(r.Header.Get("Upgrade"), "websocket"):
		if s.edgeSecret != "" && r.URL.Path == stagePath {
			// API Gateway's own address keeps working beside CloudFront's.
			v := s.stack.Settings
			r.URL.Path = cmp.Or(r.URL.Query().Get(settings.PathParameter.Of(v)), settings.DefaultPath.Of(v))
		}
		if s.edgeSecret == "" && r.URL.Path != stagePath {
			s.hints.print(forbiddenHint)
		}
		s.api.ServeHTTP(w, r)
	case r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, inprocess.InvokePrefix):
		// Nothing checks a signature here, so a page in the developer's browser must not be able to post.
		http.NewCrossOriginProtection().Handler(http.HandlerFunc(s.stack.ServeControl)).ServeHTTP(w, r)
	case r.URL.Path == stagePath+browser.AppPath: // the link of a pair without --app-url
		s.hints.print(appHint)
		http.Redirect(w, r, browser.AppPath, http.StatusFound)
	case r.URL.Path == "/" && (r.Method == http.MethodGet || r.Method == http.MethodHead):
		http.Redirect(w, r, browser.AppPath, http.StatusFound)
	case r.URL.Path == browser.AppPath && s.endpoint.isForwarded(r):
		http.Error(w, fmt.Sprintf(forwardedAdvice, s.relayURL()), http.StatusMisdirectedRequest)
	case strings.HasPrefix(r.URL.Path+"/", browser.AppPath):
		s.stack.AppAPI().ServeHTTP(w, r)
	case s.edgeSecret != "" && r.Method == http.MethodPost:
		s.stack.EndpointsAPI(s.edgeSecret).ServeHTTP(w, r)
	default:
		// Requests for a browser's icon or a health page need no hint.
		if strings.HasPrefix(r.URL.Path, "/v1/") || strings.HasPrefix(r.URL.Path, stagePath+"/v1/") {
			s.hints.print(forbiddenHint)
		}
		apigwtest.Forbid(w)
	}
}

// settle waits until the queue has had nothing to do for a while, in which frames that are on their way can reach it.
func (s *server) settle(ctx context.Context, quiet time.Duration) error {
	for {
		before := s.trace.invocations.Load()
		if err := backoff.Sleep(ctx, quiet); err != nil {
			return err
		}
		if !s.stack.Queues.Busy(s.stack.Ingress) && s.trace.invocations.Load() == before {
			return nil
		}
	}
}

func (s *server) close() {
	s.endpoint.close()
	s.front.close()
	s.stack.Close()
	s.api.Close()
	s.storage.close()
}
