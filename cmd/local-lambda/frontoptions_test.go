package main

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"blindpost/shared/dialect/agentknock"
)

func (s *trial) wantOKAtFront(method, path, body string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.ctx, method, strings.Replace(s.atFront(path), "ws", "http", 1), strings.NewReader(body))
	must(s.t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	must(s.t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s %s = %d, want 200", method, path, response.StatusCode)
	}
}

func TestFrontServesTheApp(t *testing.T) {
	startTrial(t).wantOKAtFront(http.MethodGet, "/app/", "")
}

func TestFrontStartsWithALimitAboveLambdas(t *testing.T) {
	s := startTrial(t, "BLINDPOST_MAX_LIVE_FRAME=8MiB")
	s.challenged(s.front.url(), websocket.MessageBinary)
}

func TestFrontCarriesTheLargestAgentknockFrame(t *testing.T) {
	const id = "01ARZ3NDEKTSV4RRFFQ69G5FAV"
	token := strings.Repeat("A", 43)
	s := startTrial(t)
	s.wantOKAtFront(http.MethodPost, "/v1/device/"+id+"/claim", `{"device_token":"`+token+`"}`)
	s.dial.HTTPHeader = http.Header{"Authorization": {"Bearer " + token}}
	ws, _, err := websocket.Dial(s.ctx, s.atFront("/v1/device/"+id), &s.dial)
	must(t, err)
	defer ws.CloseNow()
	for greeting := []byte{}; !strings.Contains(string(greeting), "caught_up"); {
		_, greeting, err = ws.Read(s.ctx)
		must(t, err)
	}

	frame := `{"type":"set_client_state","client_id":"` + id + `","state":"revoked"}`
	frame += strings.Repeat(" ", agentknock.MaxFrame-len(frame))
	must(t, ws.Write(s.ctx, websocket.MessageText, []byte(frame)))
	if _, got, err := ws.Read(s.ctx); err != nil || !strings.Contains(string(got), "INVALID_CLIENT_STATE") {
		t.Errorf("Read() after the largest frame = %s, %v, want INVALID_CLIENT_STATE, because there is no such client", got, err)
	}
}
