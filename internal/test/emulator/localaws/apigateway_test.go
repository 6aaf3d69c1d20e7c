//go:build aws

package localaws_test

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/suite"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway/apigw/record"
)

// sample reads a sample API Gateway event, and sets its timestamps to now.
func sample(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, "functions", name))
	if err != nil {
		t.Fatal(err)
	}
	var e map[string]any
	if err := json.Unmarshal(b, &e); err != nil {
		t.Fatal(err)
	}
	rc := e["requestContext"].(map[string]any)
	rc["connectedAt"] = time.Now().UnixMilli()
	rc["requestTimeEpoch"] = time.Now().UnixMilli()
	if b, err = json.Marshal(e); err != nil {
		t.Fatal(err)
	}
	return b
}

// call is one request to @connections.
type call struct {
	method, path, auth string
	body               []byte
}

// apiGateway feeds API Gateway events to the stack, and records its @connections calls.
type apiGateway struct {
	*front
	calls chan call
}

func openAPIGateway(t *testing.T) *apiGateway {
	a := &apiGateway{calls: make(chan call, 100)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		a.calls <- call{r.Method, r.URL.Path, r.Header.Get("Authorization"), body}
	}))
	t.Cleanup(server.Close)
	a.front = open(t, plan{stack: localaws.Options{
		Env: append([]string{"AWS_ENDPOINT_URL_APIGATEWAYMANAGEMENTAPI=" + server.URL}, highLimits...),
	}})
	return a
}

func (a *apiGateway) invoke(function string, event []byte) []byte {
	a.t.Helper()
	res, err := a.Lambda.Invoke(a.t.Context(), function, event)
	if err != nil || res.Error != "" {
		a.t.Fatalf("Invoke(%s) = error %v, payload %s; want success", function, err, res.Payload)
	}
	return res.Payload
}

// posted waits for the next message to the peer: base64 in a text frame.
func (a *apiGateway) posted() *skaldpb.RelayFrame {
	a.t.Helper()
	select {
	case c := <-a.calls:
		f := &skaldpb.RelayFrame{}
		raw, err := base64.StdEncoding.DecodeString(string(c.body))
		if err != nil || proto.Unmarshal(raw, f) != nil {
			a.t.Fatalf("%s %s: %q, want a Skald frame in base64", c.method, c.path, c.body)
		}
		if c.method != "POST" || c.path != "/@connections/"+connectionID || !strings.HasPrefix(c.auth, "AWS4-HMAC-SHA256 ") {
			a.t.Fatalf("%s %s, %.20s, want a signed POST to the sample connection", c.method, c.path, c.auth)
		}
		return f
	case <-time.After(waitTimeout):
		a.t.Fatal("nothing was posted")
		return nil
	}
}

// connectionID and domain are those of the samples.
const (
	connectionID = "eXt4mc2qFiACHgQ="
	domain       = "k3v9example.execute-api.eu-central-1.amazonaws.com"
)

// ingress puts a frame into the queue, as the integration of API Gateway does.
func (a *apiGateway) ingress(f *skaldpb.RelayFrame, messageID string) {
	a.t.Helper()
	raw, err := proto.Marshal(f)
	if err != nil {
		a.t.Fatal(err)
	}
	form := apigwtest.Render(record.FrameTemplate, map[string]string{
		"connectionId": connectionID, "domainName": domain, "stage": "prod", "messageId": messageID, "requestId": "request-" + messageID,
		"requestTimeEpoch": fmt.Sprint(time.Now().UnixMilli()),
	}, base64.StdEncoding.EncodeToString(raw))
	group := form.Get("MessageGroupId")
	id := form.Get("MessageDeduplicationId")
	body := form.Get("MessageBody")
	if _, err := a.Queues.SendMessage(a.t.Context(), &awssqs.SendMessageInput{
		QueueUrl: &a.Ingress, MessageGroupId: &group, MessageDeduplicationId: &id, MessageBody: &body,
	}); err != nil {
		a.t.Fatal(err)
	}
}

// The compiled functions handle an agent's whole connection from API Gateway events: $connect, the
// authentication challenge, frames through the SQS queue (one of them duplicated), and $disconnect.
func TestAPIGateway(t *testing.T) {
	a := openAPIGateway(t)
	var res events.APIGatewayProxyResponse
	if out := a.invoke("Connect", sample(t, "connect/testdata/connect.json")); json.Unmarshal(out, &res) != nil || res.StatusCode != 200 {
		t.Fatalf("connect: %s, want status 200", out)
	}
	challenge := a.posted().GetChallenge()
	if challenge == nil {
		t.Fatal("the first frame is not a Challenge")
	}
	id, err := skald.GenerateIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	auth, err := skald.AgentAuth(id)(challenge.GetNonce())
	if err != nil {
		t.Fatal(err)
	}
	a.ingress(auth, "message-1=")
	if ok := a.posted().GetAuthOk(); ok == nil {
		t.Fatal("the agent is not admitted")
	}
	a.ingress(auth, "message-1=") // a duplicate from API Gateway or SQS, which must count once
	a.ingress(rawpeer.PresenceRequest(), "message-2=")
	if list := a.posted().GetPresenceList(); list == nil {
		t.Fatal("the presence list is not answered")
	}
	a.invoke("Disconnect", sample(t, "disconnect/testdata/disconnect.json"))
	suite.Eventually(t, waitTimeout, "the disconnect to be handled", func() bool { return a.Queues.Len(a.Ingress) == 0 })
	if dead := a.Queues.Dead(a.Ingress); len(dead) != 0 {
		t.Errorf("the queue has %d dead letters, want none", len(dead))
	}
	if err := a.Sweep(t.Context()); err != nil {
		t.Error(err)
	}
}

// The compiled functions accept the sample events of the queue and the schedule.
func TestSampleEvents(t *testing.T) {
	a := openAPIGateway(t)
	for function, name := range map[string]string{
		"Message": "message/testdata/ingress.json", "Sweeper": "sweeper/testdata/schedule.json",
	} {
		b, err := os.ReadFile(filepath.Join(root, "functions", name))
		if err != nil {
			t.Fatal(err)
		}
		if out := a.invoke(function, b); !json.Valid(out) {
			t.Errorf("%s returned %s, want JSON", name, out)
		}
	}
	// An invalid event is an error, and does not crash the process.
	for function := range localaws.Names {
		for _, event := range []string{`{}`, `[]`, `"x"`, `{"Records":7}`, `{"requestContext":{"eventType":"MESSAGE"}}`} {
			res, err := a.Lambda.Invoke(t.Context(), function, []byte(event))
			if err != nil || res.Error == "" || strings.Contains(string(res.Payload), "Exit") {
				t.Errorf("Invoke(%s, %s) = %v, %q, %s, want a function error without an exit", function, event, err, res.Error, res.Payload)
			}
		}
	}
}
