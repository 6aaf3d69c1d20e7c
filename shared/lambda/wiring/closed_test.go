package wiring_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/apigatewayv2"
	"github.com/coder/websocket"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/lambda/wiring"
)

// anyStages accepts each change of a throttle. TestSweeperBrakes checks those changes.
type anyStages struct{}

func (anyStages) GetStage(context.Context, *apigatewayv2.GetStageInput, ...func(*apigatewayv2.Options)) (*apigatewayv2.GetStageOutput, error) {
	return &apigatewayv2.GetStageOutput{}, nil
}

func (anyStages) UpdateStage(context.Context, *apigatewayv2.UpdateStageInput, ...func(*apigatewayv2.Options)) (*apigatewayv2.UpdateStageOutput, error) {
	return &apigatewayv2.UpdateStageOutput{}, nil
}

// The sweeper requests the push, and the function that runs the jobs sends it. The stack fails the test if a function
// makes a call that its role does not grant.
func TestTheBrakeTellsABrowserWithoutAMailAddress(t *testing.T) {
	for _, jobsQueue := range []bool{false, true} {
		t.Run(fmt.Sprint("jobs-queue=", jobsQueue), func(t *testing.T) {
			var requests atomic.Int32
			service := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.WriteHeader(http.StatusCreated)
			}))
			t.Cleanup(service.Close)
			roots := x509.NewCertPool()
			roots.AddCert(service.Certificate())
			h := openWith(t, false, inprocess.Options{
				JobsQueue: jobsQueue, RootCAs: roots,
				Env: []string{
					"BLINDPOST_WEB_PUSH_HOSTS=" + service.Listener.Addr().String(), "BLINDPOST_ADMISSION=open",
					"BLINDPOST_BRAKE=true", "BLINDPOST_API_ID=relay",
				},
				OnStart: func(_ *inprocess.Process, b *wiring.Backend) {
					b.BrakeClients = func(context.Context) (brake.Clients, error) {
						return brake.Clients{Metrics: floodedMetrics{}, Stages: anyStages{}}, nil
					}
				},
			})
			h.SetDispatch(apigwtest.Dispatch{Ordered: true}) // see openOrdered
			agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
			h.pair(h.agent(agentKey), phoneKey)
			_ = h.dialAndAuthenticate(phoneKey, browserAuth(t, service, agentKey, phoneKey)).ws.Close(websocket.StatusNormalClosure, "")

			// Near midnight the brake counts nothing, or ends before the push.
			nextNoon := time.Now().Truncate(24 * time.Hour).Add(36 * time.Hour)
			h.sweepAfter(time.Until(nextNoon))
			h.eventually("the push", func() bool { return requests.Load() > 0 })
		})
	}
}
