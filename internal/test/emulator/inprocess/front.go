package inprocess

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"

	"blindpost/internal/app/webapp/browser"
	"blindpost/internal/test/util/memnet"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/gateway/remote/callback"
	"blindpost/shared/gateway/remote/invoke"
	"blindpost/shared/gateway/server"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
)

const (
	// frontCallback is never dialled: the functions reach the front in memory.
	frontCallback = "http://localhost/binary-front"
	callbackARN   = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:front"
)

// StartFront serves the real binary front on clients, configured as the stack deploys it. It needs Options.BinaryFront,
// and must follow [Stack.Start]. If clientTLS is nil, clients must be a *trylisten.Listener.
//
// The caller must call stop, which closes clients and breaks the connections. Another front may then be started.
func (s *Stack) StartFront(clients net.Listener, clientTLS *tls.Config) (stop func(), _ error) {
	if !s.o.BinaryFront {
		return nil, errors.New("a stack with a front must have Options.BinaryFront")
	}
	front, err := s.newFront(clientTLS)
	if err != nil {
		return nil, err
	}
	callbacks := memnet.Listen()
	s.frontCallbacks.Store(callbacks)
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := front.Serve(ctx, clients, callbacks); err != nil {
			s.o.Log.Error("the binary front has stopped", "error", err)
		}
	})
	return func() {
		cancel()
		_ = front.Shutdown(ctx, 0) // it reports that ctx has ended
		_ = callbacks.Close()
		serving.Wait()
	}, nil
}

func (s *Stack) newFront(clientTLS *tls.Config) (*invoke.Front, error) {
	api, err := s.lambdaClient()
	if err != nil {
		return nil, err
	}
	transport := server.TransportFrom(settings.Defaults())
	transport.TLS = clientTLS
	// local-lambda lowers max-live-frame, which must not limit Agentknock. The functions enforce each protocol's limit.
	readLimit := max(settings.MaxFrame.Of(s.Settings), settings.MaxLiveFrame.Of(s.Settings), agentknock.MaxFrame)
	readLimit = min(readLimit, invoke.MaxFrame)
	shared := secret.New(secret.Options{Read: func(context.Context) (string, error) { return s.o.Secrets[callbackARN], nil }})
	return invoke.New(invoke.Options{
		Server:        server.Options{Transport: transport, ReadLimit: readLimit, Logger: s.o.Log},
		WrapHTTP:      s.withApp,
		Lambda:        api,
		Functions:     invoke.Functions{Connect: string(wiring.Connect), Message: string(wiring.Message), Disconnect: string(wiring.Disconnect)},
		PathParameter: settings.PathParameter.Of(s.Settings),
		Callback:      frontCallback,
		Check:         shared.Check,
		Log:           s.o.Log,
	})
}

// withApp adds the web app, which a deployed front serves itself.
func (s *Stack) withApp(next http.Handler) http.Handler {
	if !settings.App.Of(s.Settings) {
		return next
	}
	app := sync.OnceValue(func() http.Handler { return browser.App(browser.AppOptions{}) }) // most tests never need it
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler := next
		if strings.HasPrefix(r.URL.Path+"/", browser.AppPath) {
			handler = app()
		}
		handler.ServeHTTP(w, r)
	})
}

// dialFront connects a function to the callback listener of the running front.
func (s *Stack) dialFront(ctx context.Context, network, address string) (net.Conn, error) {
	if callbacks := s.frontCallbacks.Load(); callbacks != nil {
		if conn, err := callbacks.Dial(ctx, network, address); err == nil {
			return conn, nil
		}
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
}

// FrontRequest is the input of a call to the binary front.
type FrontRequest struct {
	// Method is POST to send a frame, DELETE to close, GET for the status, and PUT to join a pipe.
	Method string
	// Body is the frame of a POST, without base64.
	Body   []byte
	Binary bool
	// Status is the front's answer, such as 410 for an ended connection. It is 0 until the call was made.
	Status int
}

// frontTransport returns nil without Options.BinaryFront, so that the setting fronts can name a front in another process.
func (c clients) frontTransport() http.RoundTripper {
	if !c.stack.o.BinaryFront {
		return nil
	}
	return c
}

// RoundTrip passes a request for the binary front through Options.OnCall.
func (c clients) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := readAndClose(r.Body)
	if err != nil {
		return nil, err
	}
	in := &FrontRequest{Method: r.Method, Body: body, Binary: r.Header.Get(callback.FrameHeader) == callback.Binary}
	return call(r.Context(), c, ServiceFront, in, func() (*http.Response, error) {
		request := r.Clone(r.Context())
		request.Body = io.NopCloser(bytes.NewReader(body))
		response, err := c.stack.toFront.RoundTrip(request)
		if err != nil {
			return nil, err
		}
		in.Status = response.StatusCode
		answer, err := readAndClose(response.Body) // OnCall may discard the response
		response.Body = io.NopCloser(bytes.NewReader(answer))
		return response, err
	})
}

func readAndClose(body io.ReadCloser) ([]byte, error) {
	if body == nil {
		return nil, nil
	}
	defer body.Close()
	return io.ReadAll(body)
}
