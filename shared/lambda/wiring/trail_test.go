package wiring_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"

	"blindpost/internal/aws/deliverylog"
	"blindpost/internal/test/emulator/cloudlogs"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
)

// logTo gives each process the log group of its function. No time passes in a bubble while a handler works, so each line
// gets a nanosecond of its own, as it would from a real clock.
func logTo(cloud *cloudlogs.Mock) func(*inprocess.Process, *wiring.Backend) {
	var lines atomic.Int64
	options := &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Time(a.Key, a.Value.Time().Add(time.Duration(lines.Add(1))))
		}
		return a
	}}
	groups := map[wiring.Function]string{
		wiring.Connect: "ConnectLog", wiring.Message: "MessageLog", wiring.Disconnect: "DisconnectLog", wiring.Sweeper: "SweeperLog",
	}
	return func(p *inprocess.Process, b *wiring.Backend) {
		b.Log = slog.New(slog.NewJSONHandler(cloud.Writer(groups[p.Function]), options))
	}
}

// What `admin --aws STACK trail` reads is what the functions write. With a queue for jobs, the sweeper sends the push, so
// the entries of one message are in two log groups.
func TestDeliveryLogIsReadFromTheFunctionsLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloud := cloudlogs.New()
		var pushes atomic.Int64
		refusePushes := func(_ context.Context, c inprocess.Call, do func() error) error {
			if c.Service == inprocess.ServicePush {
				pushes.Add(1)
				return &types.PlatformApplicationDisabledException{}
			}
			return do()
		}
		h := openInBubble(t, inprocess.Options{JobsQueue: true, OnStart: logTo(cloud), OnCall: refusePushes})
		agentKey, phoneKey := newIdentity("agent"), newIdentity("phone")
		agent := h.agent(agentKey)
		h.pair(agent, phoneKey)
		agent.message(phoneKey, "hello", false)
		synctest.Sleep(time.Second) // it also waits for the second push, which is due at that instant
		h.client(phoneKey, agentKey.Namespace()).wantMessage(agentKey, "hello")
		synctest.Wait()

		cfg := aws.Config{Region: "eu-central-1", Credentials: aws.AnonymousCredentials{}, HTTPClient: cloud}
		log, err := deliverylog.Open(t.Context(), cfg, "Blindpost")
		must(t, err)
		found, err := log.Search(t.Context(), skald.Group(agentKey.Namespace()), time.Now(), func(_, _ time.Duration) {})
		must(t, err)
		var got []string
		for _, e := range found.Entries {
			got = append(got, fmt.Sprintf("%s %s>%s #%s sized:%t %s", e.What, e.From, e.To, e.Message, e.Bytes > 0, e.Why))
		}
		from, to := agentKey.Pub[:4], phoneKey.Pub[:4]
		want := slices.Concat(
			[]string{fmt.Sprintf("accepted %x>%x #1 sized:true ", from, to)},
			slices.Repeat([]string{fmt.Sprintf("pushed >%x # sized:false refused", to)}, max(1, int(pushes.Load()))),
			[]string{fmt.Sprintf("posted %x>%x #1 sized:true ", from, to)},
		)
		if !slices.Equal(got, want) {
			t.Errorf("the delivery log is %q, want %q", got, want)
		}
	})
}
