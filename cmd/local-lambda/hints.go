package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/aws/aws-lambda-go/events"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/coder/websocket"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/gateway/apigw"
)

// In a hint, %[1]s is the address of API Gateway, and %[2]s that of the binary front. No hint quotes the refused path,
// which a peer has chosen.
const (
	forbiddenHint = `API Gateway refused a request with 403, because it does not serve that path.
For base64 in text frames, open a WebSocket to %[1]s
The specifications' paths are at the binary front: %[2]s`
	binaryHint = `A connection ended with 1003, because API Gateway carries no binary frames.
Use the binary front: %[2]s`
	unansweredHint = `A client has not answered the challenge, which API Gateway sent as base64 text.
If it expects binary frames, use the binary front: %[2]s`
	pipeHint     = `API Gateway carries no pipes. Use the binary front: %[2]s`
	notFoundHint = `No protocol has that path. Aelos has one only with BLINDPOST_AELOS_SECRET_FILE.
Skald is at %[1]s and %[2]s`
	appHint = `A pairing link was redirected to the app. On AWS the app has another host than
%[1]s, so pair needs --app-url there.`
)

// challengePatience is far longer than a client on this computer needs to sign a challenge.
const challengePatience = 3 * time.Second

// hints explains in the trace why a client gets nowhere, and names the address that it needs. It only observes, so the
// client sees what it would see on AWS.
type hints struct {
	trace    *trace
	relayURL string
	frontURL func() string

	// unanswered has the id of each connection of API Gateway that has yet to answer its challenge.
	// The published Skald agent ignores a text frame and waits, so there is no binary frame to refuse.
	unanswered sync.Map
}

func (h *hints) print(hint string) { h.trace.note(fmt.Sprintf(hint, h.relayURL, h.frontURL())) }

// explainConnect explains the connect function's answer to an upgrade, if it has refused the path.
func (h *hints) explainConnect(answer []byte) {
	var response events.APIGatewayProxyResponse
	var refusal struct{ Error string }
	if json.Unmarshal(answer, &response) != nil || json.Unmarshal([]byte(response.Body), &refusal) != nil {
		return
	}
	switch refusal.Error { // the status would not do, because Agentknock also answers 404 for an unknown device
	case "not_found":
		h.print(notFoundHint)
	case "no_pipes":
		h.print(pipeHint)
	}
}

// watchRoutes observes the frames and the ends of API Gateway's connections.
func (h *hints) watchRoutes(routes apigwtest.Config) apigwtest.Config {
	watched := routes
	watched.Integration = func(ctx context.Context, form url.Values) error {
		h.stopWaiting(form.Get("MessageGroupId")) // the group is the connection
		return routes.Integration(ctx, form)
	}
	watched.Disconnect = func(ctx context.Context, payload []byte) ([]byte, error) {
		h.explainDisconnect(payload)
		return routes.Disconnect(ctx, payload)
	}
	return watched
}

func (h *hints) explainDisconnect(payload []byte) {
	var event events.APIGatewayWebsocketProxyRequest
	if json.Unmarshal(payload, &event) != nil {
		return
	}
	wasWaiting := h.stopWaiting(event.RequestContext.ConnectionID)
	switch {
	case event.RequestContext.DisconnectStatusCode == int64(websocket.StatusUnsupportedData):
		h.print(binaryHint)
	case wasWaiting:
		h.print(unansweredHint)
	}
}

func (h *hints) awaitAnswer(connection string) {
	h.unanswered.Store(connection, true)
	time.AfterFunc(challengePatience, func() {
		if h.stopWaiting(connection) {
			h.print(unansweredHint)
		}
	})
}

// stopWaiting reports whether the connection's challenge was unanswered until now.
func (h *hints) stopWaiting(connection string) bool {
	_, wasWaiting := h.unanswered.LoadAndDelete(connection)
	return wasWaiting
}

// watchedConnections is API Gateway's @connections, which reports each challenge to hints.
type watchedConnections struct {
	apigw.API
	hints *hints
}

func (c watchedConnections) PostToConnection(ctx context.Context, in *api.PostToConnectionInput, o ...func(*api.Options)) (*api.PostToConnectionOutput, error) {
	if describeFrame(string(in.Data)) != "challenge" {
		return c.API.PostToConnection(ctx, in, o...)
	}
	c.hints.awaitAnswer(*in.ConnectionId) // first, because the answer may arrive before the post returns
	out, err := c.API.PostToConnection(ctx, in, o...)
	if err != nil {
		c.hints.stopWaiting(*in.ConnectionId)
	}
	return out, err
}
