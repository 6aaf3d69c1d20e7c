package scenarios

import (
	"errors"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/internal/test/util/shortform"
	knockpeer "blindpost/shared/client/agentknock"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/standalone"
)

var knockLimits = agentknock.DefaultLimits()

// An idle exchange expires after ExchangeTTL, and its waiting messages are discarded. Its state can be
// queried for another RecoveryTTL. A snapshot lists the states of the exchange, request, response and
// completion.
func TestAgentknockRequestExpires(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		c := env.dialClient()
		x, y := env.newExchange(), env.newExchange()
		c.send(x.message(knockpeer.Request), y.message(knockpeer.Request), y.message(knockpeer.Completion))
		c.want(x.ack(knockpeer.Request), y.ack(knockpeer.Request), y.ack(knockpeer.Completion))
		env.Sleep(knockLimits.ExchangeTTL - time.Minute)
		env.dialDevice(x.message(knockpeer.Request), y.message(knockpeer.Request), y.message(knockpeer.Completion)).conn.Drop()
		env.Sleep(2 * time.Minute)
		deviceConn := env.dialDevice() // nothing waits any more
		c = env.dialClient()
		c.wantState(x, snapshot("expired", "discarded", "absent", "absent"))
		c.wantState(y, snapshot("expired", "discarded", "absent", "discarded"))
		deviceConn.wantState(x, snapshot("expired", "discarded", "absent", "absent"))
		// What comes too late changes nothing.
		deviceConn.send(x.ack(knockpeer.Request))
		c.wantState(x, snapshot("expired", "discarded", "absent", "absent"))
		env.Sleep(knockLimits.RecoveryTTL + time.Minute)
		c = env.dialClient()
		c.wantState(x, knockpeer.Snapshot{})
		env.dialDevice().wantState(x, knockpeer.Snapshot{})
	})
}

// A response that nobody fetches expires with its exchange.
func TestAgentknockResponseExpires(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		c := env.dialClient()
		deviceConn := env.dialDevice()
		x := env.newExchange()
		c.send(x.message(knockpeer.Request))
		c.want(x.ack(knockpeer.Request))
		c.conn.Close()
		deviceConn.want(x.message(knockpeer.Request))
		deviceConn.send(x.ack(knockpeer.Request), x.message(knockpeer.Response))
		deviceConn.want(x.ack(knockpeer.Response))
		env.Sleep(knockLimits.ExchangeTTL - time.Minute)
		c = env.dialClient()
		c.wantState(x, snapshot("open", "delivered", "accepted", "absent"))
		c.want(x.message(knockpeer.Response)) // the client sends no ack
		env.Sleep(knockLimits.ExchangeTTL + time.Minute)
		c = env.dialClient()
		c.wantState(x, snapshot("expired", "delivered", "discarded", "absent"))
		// A completion is acknowledged all the same.
		c.send(x.message(knockpeer.Completion))
		c.want(x.ack(knockpeer.Completion))
	})
}

// Each step of an exchange renews its deadline.
func TestAgentknockActivityProlongs(t *testing.T) {
	shortform.Skip(t)
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		x := env.newExchange()
		c := env.dialClient()
		c.send(x.message(knockpeer.Request))
		c.want(x.ack(knockpeer.Request))
		pause := knockLimits.ExchangeTTL / 10 * 9
		env.Sleep(pause)
		deviceConn := env.dialDevice(x.message(knockpeer.Request))
		deviceConn.send(x.ack(knockpeer.Request))
		env.Sleep(pause)
		deviceConn = env.dialDevice()
		deviceConn.send(x.message(knockpeer.Response))
		deviceConn.want(x.ack(knockpeer.Response))
		env.Sleep(pause)
		c = env.dialClient()
		c.wantState(x, snapshot("open", "delivered", "accepted", "absent"))
		c.want(x.message(knockpeer.Response))
		c.send(x.ack(knockpeer.Response))
		env.Sleep(pause)
		c = env.dialClient()
		c.wantState(x, snapshot("open", "delivered", "delivered", "absent"))
		c.send(x.message(knockpeer.Completion))
		c.want(x.ack(knockpeer.Completion))
		env.Sleep(pause)
		deviceConn = env.dialDevice(x.message(knockpeer.Completion))
		deviceConn.send(x.ack(knockpeer.Completion))
		env.Settle()
		env.dialClient().wantState(x, snapshot("settled", "delivered", "delivered", "delivered"))
	})
}

// A used request id never starts a new exchange: the relay remembers it until its timestamp is too old
// to be accepted.
func TestAgentknockUsedIDStaysUsed(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		began := time.Now()
		x, never := env.newExchange(), env.newExchange()
		c := env.dialClient()
		deviceConn := env.dialDevice()
		c.send(x.message(knockpeer.Request))
		c.want(x.ack(knockpeer.Request))
		deviceConn.want(x.message(knockpeer.Request))
		deviceConn.send(x.ack(knockpeer.Request))
		c.want(x.receipt(knockpeer.Request))
		c.send(x.message(knockpeer.Completion))
		c.want(x.ack(knockpeer.Completion))
		deviceConn.want(x.message(knockpeer.Completion))
		deviceConn.send(x.ack(knockpeer.Completion))
		c.want(x.receipt(knockpeer.Completion))
		c.send(never.message(knockpeer.Completion)) // before its request
		c.want(never.ack(knockpeer.Completion))
		for ; time.Since(began) < 3*knockLimits.RecoveryTTL; env.Sleep(97 * time.Minute) {
			for _, y := range []*testExchange{x, never} {
				c = env.dialClient()
				c.send(y.message(knockpeer.Request))
				switch f := c.next(); {
				case y == x && f.Type == knockpeer.Ack && f.Kind == knockpeer.Request: // a duplicate
				case f.Type == knockpeer.Inactive:
				case f.Type == knockpeer.Error && f.Code == "INVALID_REQUEST_ID" && !f.Retryable:
				default:
					t.Fatalf("after %v the request is answered with %s, want an ack of a duplicate, inactive or INVALID_REQUEST_ID", time.Since(began), f)
				}
				c.conn.Close()
			}
			env.dialDevice().conn.Close() // nothing waits for the device
		}
	})
}

// An abandoned pairing attempt expires, but a paired client stays.
func TestAgentknockPairingAttemptExpires(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		c := env.newClient()
		env.open(c.DialPairing(t.Context(), knockpeer.Options{})).conn.Close()
		env.Sleep(knockLimits.PairingTTL - time.Minute)
		env.open(c.DialPairing(t.Context(), knockpeer.Options{})).conn.Close()
		other := *c
		other.Token = knockpeer.NewToken()
		_, err := other.DialPairing(t.Context(), knockpeer.Options{})
		var refusal *knockpeer.Refusal
		if !errors.As(err, &refusal) || (refusal.Status != 409 && refusal.Status != 401) {
			t.Errorf("an attempt with another token: %v, want 409 or 401", err)
		}
		env.Sleep(2 * bubble.Day)
		// It is gone, and its id too old to begin again.
		if _, err := c.DialPairing(t.Context(), knockpeer.Options{}); !errors.As(err, &refusal) || refusal.Status/100 != 4 {
			t.Errorf("an attempt of two days ago: %v, want a 4xx refusal", err)
		}
		env.dialClient()
	})
}

// Devices and clients stay, however long nobody hears of them.
func TestAgentknockPairingsStay(t *testing.T) {
	shortform.Skip(t)
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		for range 2 {
			env.Sleep(40 * bubble.Day)
			c := env.dialClient()
			deviceConn := env.dialDevice()
			x := env.newExchange()
			c.send(x.message(knockpeer.Request))
			c.want(x.ack(knockpeer.Request))
			deviceConn.want(x.message(knockpeer.Request))
			deviceConn.send(x.ack(knockpeer.Request))
			c.want(x.receipt(knockpeer.Request))
			c.conn.Close()
			deviceConn.conn.Close()
		}
	})
}

// Expired exchanges leave nothing in the database.
func TestAgentknockLeavesNothing(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		c := env.dialClient()
		var ids []string
		for i := range 10 {
			x := env.newExchange()
			c.send(x.message(knockpeer.Request))
			c.want(x.ack(knockpeer.Request))
			if i%2 == 0 {
				c.send(x.message(knockpeer.Completion))
				c.want(x.ack(knockpeer.Completion))
			}
			ids = append(ids, x.id)
		}
		c.conn.Close()
		kept := 0
		env.Sleep(2*(knockLimits.ExchangeTTL+knockLimits.RecoveryTTL) + 3*bubble.Day)
		env.Shutdown(0)
		for _, key := range env.Stored() {
			if strings.Contains(key, env.client.ID) {
				kept++
			}
			for _, id := range ids {
				if strings.Contains(key, id) {
					t.Errorf("the file still holds %s", key)
				}
			}
		}
		if kept == 0 {
			t.Error("the search does not even find the client, so it proves nothing")
		}
	})
}

// A client that waits as long as it was told gets through, with the same id.
func TestAgentknockRetryAfter(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		c := env.dialClient()
		for range 30 {
			x := env.newExchange()
			c.send(x.message(knockpeer.Request))
			f := c.next()
			if f.Type == knockpeer.Ack {
				continue
			}
			if f.Type != knockpeer.Error || f.Code != "RATE_LIMITED" || !f.Retryable || f.RetryAfter <= 0 || f.RetryAfter > time.Minute {
				t.Fatalf("received %s, want RATE_LIMITED with a retry delay of at most a minute", f)
			}
			c.conn.Close()
			env.Sleep(f.RetryAfter)
			c = env.dialClient()
			c.send(x.message(knockpeer.Request))
			c.want(x.ack(knockpeer.Request))
			return
		}
		t.Error("nothing was refused")
	}, func(c *standalone.Config) { c.Limits.Agentknock.ClientExchangesPerMinute = 5 })
}

// Connections that answer pings stay, for hours.
func TestAgentknockIdleConnectionsStay(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		c := env.dialClient()
		deviceConn := env.dialDevice()
		env.Sleep(5 * time.Hour)
		x := env.newExchange()
		c.send(x.message(knockpeer.Request))
		c.want(x.ack(knockpeer.Request))
		deviceConn.want(x.message(knockpeer.Request))
		if c.conn.Pings() < 100 || deviceConn.conn.Pings() < 100 {
			t.Errorf("the client got %d pings and the device %d in five hours, want at least 100 each", c.conn.Pings(), deviceConn.conn.Pings())
		}
	})
}
