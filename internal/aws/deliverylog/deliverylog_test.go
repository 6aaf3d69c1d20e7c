package deliverylog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"blindpost/internal/test/emulator/cloudlogs"
)

const id = "skald/3fa9c2d1aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

// add logs an entry about id that is named by its age. CloudWatch's timestamp is later by delay.
func add(m *cloudlogs.Mock, group string, age, delay time.Duration) {
	at := time.Now().Add(-age)
	line := fmt.Sprintf(`{"time":%q,"level":"INFO","msg":"trail","what":"accepted","group":"skald/3fa9c2d1","message":%q}`, at.Format(time.RFC3339Nano), age)
	m.Events[group] = append(m.Events[group], cloudlogs.Event{Message: line, Timestamp: at.Add(delay).UnixMilli()})
}

func config(m *cloudlogs.Mock) aws.Config {
	return aws.Config{Region: "eu-central-1", Credentials: aws.AnonymousCredentials{}, HTTPClient: m}
}

func search(ctx context.Context, m *cloudlogs.Mock, now time.Time) (Result, error) {
	l, err := Open(ctx, config(m), "Blindpost")
	if err != nil {
		return Result{}, err
	}
	return l.Search(ctx, id, now, func(_, _ time.Duration) {})
}

func messages(r Result) string {
	var names []string
	for _, e := range r.Entries {
		names = append(names, e.Message)
	}
	return strings.Join(names, " ")
}

func TestSearchOrdersADayOfAllGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := cloudlogs.New()
		now := time.Now()
		add(m, "MessageLog", 25*time.Hour, 0)
		add(m, "MessageLog", 24*time.Hour+time.Second, time.Minute) // only CloudWatch's timestamp is within the day
		add(m, "SweeperLog", 24*time.Hour, 0)
		add(m, "ConnectLog", 11*time.Minute, 5*time.Minute)
		add(m, "MessageLog", firstStep, 0) // on the boundary of two periods
		add(m, "SweeperLog", 900*time.Microsecond, 0)
		add(m, "DisconnectLog", 600*time.Microsecond, 0)
		add(m, "ConnectLog", 300*time.Microsecond, 0)
		add(m, "MessageLog", -time.Hour, 0) // this machine's clock is behind
		for _, other := range []string{
			"panic: trail skald/3fa9c2d1",
			`{"time":"2000-01-01T00:00:00Z","msg":"refused","group":"skald/3fa9c2d1"}`,
			`{"time":"2000-01-01T00:00:00Z","msg":"trail","what":"accepted","group":"skald/00000000"}`,
		} {
			m.Events["MessageLog"] = append(m.Events["MessageLog"], cloudlogs.Event{Message: other, Timestamp: now.UnixMilli()})
		}

		got, err := search(t.Context(), m, now)
		const want = "24h0m0s 11m0s 10m0s 900µs 600µs 300µs -1h0m0s"
		if err != nil || messages(got) != want || !got.Since.Equal(now.Add(-24*time.Hour)) || got.TimedOut {
			t.Errorf("Search = %+v, %v, want the messages %s of a whole day", got, err, want)
		}
		const pattern = `{ ($.msg = "trail") && ($.group = "skald/3fa9c2d1") }`
		if got := slices.Compact(m.Patterns()); !slices.Equal(got, []string{pattern}) {
			t.Errorf("the filter patterns are %q, want %q", got, pattern)
		}
	})
}

func TestSearchEndsAtTheStacksCreation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, age := range []time.Duration{time.Hour, time.Minute, -time.Minute} {
			m := cloudlogs.New()
			m.Created = time.Now().Add(-age).Truncate(time.Second)
			add(m, "MessageLog", age-time.Second, 0)
			got, err := search(t.Context(), m, time.Now())
			if err != nil || len(got.Entries) != 1 || !got.Since.Equal(m.Created) || got.TimedOut {
				t.Errorf("Search of a stack that is %v old = %+v, %v, want one entry since %v", age, got, err, m.Created)
			}
		}
	})
}

func TestSlowSearchIsCompleteSinceItsLastStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := cloudlogs.New()
		m.ScanRate = 2 * time.Minute
		for minutes := 0; minutes < 24*60; minutes += 7 {
			add(m, "MessageLog", time.Duration(minutes)*time.Minute, 0)
		}
		l, err := Open(t.Context(), config(m), "Blindpost")
		if err != nil {
			t.Fatal(err)
		}
		now := time.Now()
		var shown []time.Duration
		got, err := l.Search(t.Context(), id, now, func(done, _ time.Duration) { shown = append(shown, done) })
		searched := now.Sub(got.Since)
		if err != nil || !got.TimedOut || time.Since(now) != timeLimit || searched < 2*time.Hour {
			t.Fatalf("Search covers %v after %v (timed out: %t, %v), want over 2h at the time limit", searched, time.Since(now), got.TimedOut, err)
		}
		if want := int(searched/(7*time.Minute)) + 1; len(got.Entries) != want {
			t.Errorf("Search found %s, want the %d entries of the last %v", messages(got), want, searched)
		}
		if shown[0] != 0 || !slices.IsSorted(shown) || shown[len(shown)-1] != searched {
			t.Errorf("the progress was %v, want it to rise from 0 to %v", shown, searched)
		}
	})
}

// Each of these would otherwise look like a log in which nothing has happened.
func TestUnusableLogIsAnError(t *testing.T) {
	refuse := func(group, code string, from int) func(*cloudlogs.Mock) {
		return func(m *cloudlogs.Mock) {
			m.Refuse = func(g string, n int) string {
				if g == group && n >= from {
					return code
				}
				return ""
			}
		}
	}
	configure := func(function, configuration string) func(*cloudlogs.Mock) {
		return func(m *cloudlogs.Mock) { m.Functions[function] = configuration }
	}
	for _, c := range []struct {
		change func(*cloudlogs.Mock)
		want   string
	}{
		{refuse("SweeperLog", "AccessDeniedException", 0), "failed to read the log group SweeperLog: AccessDeniedException"},
		{refuse("ConnectLog", "ResourceNotFoundException", 0), "failed to read the log group ConnectLog: ResourceNotFoundException"},
		{refuse("MessageLog", "ExpiredTokenException", 3), "failed to read the log group MessageLog: ExpiredTokenException"},
		{refuse("MessageLog", "ThrottlingException", 0), "time limit while AWS was throttling"},
		{func(m *cloudlogs.Mock) { m.ScanRate = time.Second }, "not even the last 10 minutes could be searched in 2 minutes"},
		{configure("Message", `{"Environment":{"Variables":{"BLINDPOST_TRAIL":"0"}}}`), "the setting trail is 0"},
		{configure("Connect", `{"Environment":{"Variables":{"BLINDPOST_LOG_LEVEL":"warn"}}}`), "Connect has no usable delivery log: the setting log-level is warn"},
		{configure("Sweeper", `{"Environment":{"Variables":{"BLINDPOST_LOG_LEVEL":"loud"}}}`), "log-level"},
		{configure("Message", `{"Environment":{"Error":{"Message":"no access to the key"}}}`), "no access to the key"},
		{configure("Message", `{"LoggingConfig":{"ApplicationLogLevel":"ERROR"}}`), "application log level in Lambda is ERROR"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := cloudlogs.New()
			c.change(m)
			if got, err := search(t.Context(), m, time.Now()); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("Search = %+v, %v, want an error with %q", got, err, c.want)
			}
		})
	}
}

func TestInterruptedSearchIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := cloudlogs.New()
		m.ScanRate = time.Minute
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, cancel)
		if got, err := search(ctx, m, time.Now()); !errors.Is(err, context.Canceled) {
			t.Errorf("Search = %+v, %v, want %v", got, err, context.Canceled)
		}
	})
}

func TestSearchFollowsFunctionsToAnotherGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := cloudlogs.New()
		for _, name := range cloudlogs.Names {
			m.Functions[name] = `{"LoggingConfig":{"LogGroup":"central","ApplicationLogLevel":"INFO"},` +
				`"Environment":{"Variables":{"BLINDPOST_LOG_LEVEL":"debug","BLINDPOST_TRAIL":"1"}}}`
		}
		add(m, "central", time.Minute, 0)
		if got, err := search(t.Context(), m, time.Now()); err != nil || messages(got) != "1m0s" {
			t.Errorf("Search = %+v, %v, want the one entry of the shared group", got, err)
		}
	})
}
