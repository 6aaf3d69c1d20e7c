package peer_test

import (
	"context"
	"crypto/rand"
	"net/http"
	"testing"
	"time"

	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/aelos/peer"
	"blindpost/shared/proof/rig"
	"blindpost/shared/standalone"
)

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// until runs one end of the protocol until it reports an event of type E.
func until[E peer.Event](ctx context.Context, l *peer.Line, receive func(peer.Message) ([]peer.Message, peer.Event, error)) E {
	for {
		replies, event, err := receive(must(l.Receive(ctx)))
		check(err)
		check(l.Send(ctx, replies...))
		if e, ok := event.(E); ok {
			return e
		}
	}
}

func TestViewerGetsASnapshot(t *testing.T) {
	const secret = "0123456789abcdef0123456789abcdef"
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	relay := rig.InProcess(t, standalone.Config{
		Limits: standalone.DefaultLimits(),
		Aelos:  standalone.Aelos{Secrets: func(context.Context) ([]string, error) { return []string{secret}, nil }},
	})
	dial := func(hello func(token string) peer.Message, claims peer.Claims) *peer.Line {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: relay.TLS()}}
		l, _, err := peer.Dial(ctx, "wss://"+relay.Address+aelos.Path, peer.DialOptions{Client: client})
		check(err)
		t.Cleanup(l.Abort)
		check(l.Send(ctx, hello(must(peer.Mint([]byte(secret), claims)))))
		return l
	}
	boatKeys, viewerKeys := must(peer.GenerateKeyPair(rand.Reader)), must(peer.GenerateKeyPair(rand.Reader))
	boat := peer.NewBoat(peer.BoatConfig{Keys: boatKeys, Apps: []peer.PublicKey{viewerKeys.Public}, Random: rand.Reader})
	viewer := peer.NewViewer(peer.ViewerConfig{Keys: viewerKeys, Boat: boatKeys.Public, Random: rand.Reader})
	expires := time.Now().Add(time.Hour)

	boatLine := dial(boat.Hello, peer.BoatClaims("org", "boat", expires))
	until[peer.Welcomed](ctx, boatLine, boat.Receive)
	viewerLine := dial(viewer.Hello, peer.ViewerClaims("org", "user", "boat", expires))
	until[peer.BoatIs](ctx, viewerLine, viewer.Receive)
	until[peer.Secured](ctx, boatLine, boat.Receive)
	if viewer.Secure() {
		t.Error("the viewer is secure before the end of the handshake")
	}
	until[peer.Secured](ctx, viewerLine, viewer.Receive)
	if !viewer.Secure() {
		t.Error("the viewer is not secure after the handshake")
	}
	check(boatLine.Send(ctx, must(boat.Publish([]byte("position")))...))
	if got := until[peer.Received](ctx, viewerLine, viewer.Receive); got.Type != peer.Snapshot || string(got.Plaintext) != "position" {
		t.Errorf("the viewer got %+v, want the snapshot", got)
	}
}
