package bridge

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

type keptAlarms map[string]inbox.CheckIn

func (k keptAlarms) CheckInBridged(_ context.Context, in inbox.CheckIn, _ daemon.Options) error {
	k[in.Name] = in
	return nil
}

func (k keptAlarms) CancelBridged(_ context.Context, name string, _ daemon.Options) error {
	if _, ok := k[name]; !ok {
		return ipc.ErrNoSuchAlarm
	}
	delete(k, name)
	return nil
}

const watchdog = `{"status":"%s","alerts":[{"labels":{"alertname":"Watchdog"},"annotations":{"summary":"All is well"}}]}`

func TestFormsOfACheckIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		firing := fmt.Sprintf(watchdog, "firing")
		const stopped = "The alert that should always fire has stopped arriving."
		for request, text := range map[string]string{
			"POST /home/router\nIn: 2h\n\nIt is silent":                                 "It is silent",
			"PUT /home\nX-Sequence-ID: router\nX-Delay: 120 mins\nTitle: Gone\n\nLook":  "Gone\nLook",
			"GET /home/publish?sid=router&delay=2+hours":                                "",
			fmt.Sprint("POST /home/router\nAt: ", time.Now().Unix()+7200):               "",
			"POST /\n\n" + `{"topic":"home","sequence_id":"router","delay":"1h60m"}`:    "",
			"POST /home/router?in=2h&template=grafana\n\n" + firing:                     stopped,
			"POST /home?sid=router&in=2h\nUser-Agent: Alertmanager/0.28.1\n\n" + firing: stopped,
			"POST /home/router?in=2h&tpl=alertmanager&m=Own\n\n" + firing:               "Own",
			"POST /home/router?in=2h\n\n" + strings.Repeat("a", 5000):                   strings.Repeat("a", 397) + " … " + strings.Repeat("a", 397),
		} {
			b := newBench(1)
			w := b.do(request)
			want := inbox.CheckIn{Name: "home/router", Within: 2 * time.Hour, Text: text, Source: "home"}
			due := fmt.Sprintf(`"sequence_id":"router","time":%d,`, time.Now().Unix()+7200)
			if b.kept[want.Name] != want || len(b.sent) > 0 || !strings.Contains(w.Body.String(), due) {
				t.Errorf("%.100q: %d %.200s, and the alarms %+v, want the alarm %+v and no notification", request, w.Code, w.Body, b.kept, want)
			}
		}
	})
}

func TestWhatIsNoCheckIn(t *testing.T) {
	for request, want := range map[string]string{
		"POST /home?in=5m":                         `400 {"code":40004`,
		"POST /home/router?in=300":                 `400 {"code":40004`,
		"POST /home/router?at=tomorrow,+10am":      `400 {"code":40004`,
		"POST /home/router?in=59s":                 `400 {"code":40005`,
		"POST /home/router?in=36d":                 `400 {"code":40006`,
		"POST /home/router?at=9223372036854775807": `400 {"code":40006`,
		"POST /home/router?in=0":                   `200 {"id"`,
		"DELETE /home/a.b":                         `400 {"code":40049`,
		"DELETE /home?sid=router":                  `400 {"code":40000`,

		"POST /home/router?in=5m&tpl=alertmanager\n\n" + fmt.Sprintf(watchdog, "resolved"): "204 ",
	} {
		b := newBench(1)
		if w := b.do(request); !strings.HasPrefix(fmt.Sprint(w.Code, " ", w.Body), want) || len(b.kept) > 0 {
			t.Errorf("%q: %d %s, and the alarms %+v, want %q and no alarm", request, w.Code, w.Body, b.kept, want)
		}
	}
}

func TestMessagesDoNotUseUpTheRateOfCheckIns(t *testing.T) {
	b := newBench(1)
	for _, step := range []struct {
		request string
		status  int
	}{
		{"POST /home", http.StatusOK},
		{"POST /home", http.StatusTooManyRequests},
		{"POST /home/router?in=5m", http.StatusOK},
		{"POST /home/router?in=5m", http.StatusTooManyRequests},
	} {
		if w := b.do(step.request); w.Code != step.status {
			t.Errorf("%s: %d %s, want status %d", step.request, w.Code, w.Body, step.status)
		}
	}
}

type failingAlarms struct{ err error }

func (f failingAlarms) CheckInBridged(context.Context, inbox.CheckIn, daemon.Options) error {
	return f.err
}

func (f failingAlarms) CancelBridged(context.Context, string, daemon.Options) error { return f.err }

func TestNoAlarmIsConfirmedWithoutTheRelay(t *testing.T) {
	for status, failure := range map[int]*ipc.Failure{
		http.StatusGatewayTimeout:     {Text: "it is sent as soon as it can be", Unavailable: true, Unknown: true},
		http.StatusServiceUnavailable: {Text: "no phone is paired", NotPaired: true},
	} {
		b := newBench(2)
		b.alarms = failingAlarms{failure}
		for _, request := range []string{"POST /home/router?in=5m", "DELETE /home/router"} {
			if w := b.do(request); w.Code != status || !strings.Contains(w.Body.String(), failure.Text) {
				t.Errorf("%s: %d %s, want status %d and %q", request, w.Code, w.Body, status, failure.Text)
			}
		}
	}
}

func TestAnAlarmMayBeCalledLikeGotifysRoute(t *testing.T) {
	b := newBench(1)
	w := b.do("POST /home/message\nIn: 2h\n\n" + `{"message":"It is silent"}`)
	if _, isKept := b.kept["home/message"]; !isKept || len(b.sent) > 0 {
		t.Errorf("the answer is %s, and the alarms are %+v, want the alarm home/message and no notification", w.Body, b.kept)
	}
}
