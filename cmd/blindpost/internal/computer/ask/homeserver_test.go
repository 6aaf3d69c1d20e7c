//go:build unix

package ask

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"blindpost/internal/test/harness"

	"blindpost/internal/app/inbox"
)

// The relay has its default limits. The inbox's simulation checks the times.
func TestAQueueingBridgeTakesABurst(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	_, address, token := c.bridge("--queue")
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	var senders sync.WaitGroup
	for i := range 301 {
		url := "http://" + address + "/services?auth=" + token
		if i == 300 {
			url = "http://" + address + "/smoke?priority=urgent&auth=" + token
		}
		senders.Go(func() {
			answer, err := client.Post(url, "text/plain", strings.NewReader(fmt.Sprintf("service %d is down", i)))
			if err != nil || answer.StatusCode != http.StatusOK {
				t.Errorf("alert %d: %+v, %v, want status 200", i, answer, err)
				return
			}
			answer.Body.Close()
		})
	}
	senders.Wait()
	harness.Eventually(t, "all alerts", func() bool { return len(app.Notes()) == 301 })
	if !slices.ContainsFunc(app.Notes(), func(n harness.Note) bool { return n.Priority == "high" }) || app.Lost() != 0 {
		t.Errorf("the urgent one is missing, or %d are lost", app.Lost())
	}

	sensor := must(net.Dial("tcp", address))
	fmt.Fprintf(sensor, "POST /cellar?auth=%s HTTP/1.1\r\nHost: bridge\r\nContent-Length: 5\r\n\r\nwater", token)
	sensor.Close()
	harness.Eventually(t, "the sensor's alarm", func() bool { return len(app.Notes()) == 302 })
}

func TestABridgeWithASecretKeepsItsOutboxInItsVolume(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	volume := t.TempDir()
	secret := "BLINDPOST_SECRET=" + c.export()
	container := func() *computer {
		r := c.runner(secret, "BLINDPOST_DATA_DIR="+volume)
		r.config = "/proc/no home" // not even root can make it
		return r
	}
	c.relay.Stop(t)
	first := container()
	bridge, address, token := first.bridge("--queue")
	publish(t, "http://"+address+"/nas?auth="+token, "kept")
	first.start("bridge", "--check", "--listen", address).Ends(1, "not ready", "cannot be reached")
	bridge.Signal(os.Kill)
	first.stopDaemon()

	c.relay.Restart(t)
	app.AwaitConnection()
	second := container()
	_, address, _ = second.bridge("--queue")
	if got := nextNotification(app); got.Body != "kept" {
		t.Errorf("the phone has %+v, want the queued notification", got)
	}
	second.start("bridge", "--check", "--listen", address).Ends(0)
}

func TestBridgesTogetherTakeHalfOfTheAlarms(t *testing.T) {
	t.Parallel()
	c := computerAt(t, unlimitedRelay(t))
	c.pair("phone")
	_, first, token := c.bridge("--rate=100")
	_, second, _ := c.bridge("--rate=100")
	send := func(method string, number int) int {
		url := fmt.Sprintf("http://%s/home/%d?in=1h&auth=%s", []string{first, second}[number%2], number, token)
		response := must(http.DefaultClient.Do(must(http.NewRequestWithContext(t.Context(), method, url, nil))))
		_ = response.Body.Close()
		return response.StatusCode
	}
	statuses := make([]int, inbox.MaxBridged+10)
	var publishers sync.WaitGroup
	for i := range statuses {
		publishers.Go(func() { statuses[i] = send(http.MethodPost, i) })
	}
	publishers.Wait()
	list := c.start("expect", "--list").Ends(0).Stdout.String()
	if strings.Count(list, "(bridge)") != inbox.MaxBridged || strings.Count(fmt.Sprint(statuses), "200") != inbox.MaxBridged {
		t.Fatalf("want exactly MaxBridged alarms accepted; the statuses are %v, and the alarms:\n%s", statuses, list)
	}

	c.start("expect", "own", "--within=1h").Ends(0)
	set, refused := slices.Index(statuses, http.StatusOK), slices.Index(statuses, http.StatusTooManyRequests)
	got := []int{send(http.MethodPost, set), send(http.MethodPost, refused), send(http.MethodDelete, set), send(http.MethodPost, refused)}
	if !slices.Equal(got, []int{200, 429, 200, 200}) {
		t.Errorf("a renewal, a new alarm, a delete and a new alarm give %v, want [200 429 200 200]", got)
	}
}
