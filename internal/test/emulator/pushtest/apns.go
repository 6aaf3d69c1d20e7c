package pushtest

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// APNs is a mock of one environment of Apple's push service. It takes the provider tokens of one
// key of one team, for one topic.
type APNs struct {
	server
	TeamID, KeyID, Topic string

	key *ecdsa.PublicKey

	mu     sync.Mutex
	phones map[string]phone
	issued int64  // when the last provider token was issued
	token  string // that token
	// inUse is the provider token of each connection, by its remote address.
	inUse map[string]tokenUse
}

// phone is what APNs knows of a device token.
type phone struct {
	topic string
	gone  time.Time
	why   string
}

// APNsKey makes a key as Apple hands it out: the text of a .p8 file.
func APNsKey() (string, *ecdsa.PublicKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", nil, err
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), &key.PublicKey, nil
}

// NewAPNs starts a mock that takes tokens signed with key.
func NewAPNs(key *ecdsa.PublicKey, now func() time.Time) (*APNs, error) {
	return NewAPNsOn(nil, key, now)
}

// NewAPNsOn is NewAPNs for a listener that already exists.
func NewAPNsOn(l net.Listener, key *ecdsa.PublicKey, now func() time.Time) (*APNs, error) {
	return newAPNs(l, key, now, 0)
}

// NewThrottledAPNs is NewAPNsOn for connections with few streams. Apple allows one until it has seen a
// valid provider token, and later as many as its load permits.
func NewThrottledAPNs(l net.Listener, key *ecdsa.PublicKey, streams int) (*APNs, error) {
	return newAPNs(l, key, nil, streams)
}

func newAPNs(l net.Listener, key *ecdsa.PublicKey, now func() time.Time, streams int) (*APNs, error) {
	a := &APNs{TeamID: "TEAM123456", KeyID: "KEY1234567", Topic: "org.example.app", key: key, phones: map[string]phone{}}
	a.now = now
	a.listener = l
	a.streams = streams
	return a, a.start(a)
}

// Install makes a device token known, for the topic of the mock.
func (a *APNs) Install(token string) { a.set(token, phone{topic: a.Topic}) }

// InstallOther makes a device token known that is of another app.
func (a *APNs) InstallOther(token string) { a.set(token, phone{topic: "org.example.other"}) }

// Remove invalidates a device token as of at. why is Unregistered or ExpiredToken.
func (a *APNs) Remove(token, why string, at time.Time) {
	a.set(token, phone{topic: a.Topic, gone: at, why: why})
}

func (a *APNs) set(token string, p phone) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.phones[token] = p
}

// ServeHTTP implements http.Handler.
func (a *APNs) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
	if err != nil {
		return
	}
	r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, body))
	token := strings.TrimPrefix(r.URL.Path, "/3/device/")
	w.Header().Set("Apns-Id", cmp.Or(r.Header.Get("Apns-Id"), "EC1BF194-B3B2-424A-89A9-5A918A6E6B5D"))
	a.answer(w, r, func() (reply, string) { return a.checkPush(r, token, body), token })
}

func refuse(status int, reason string) reply {
	return reply{status: status, body: map[string]any{"reason": reason}}
}

// checkPush validates a push, and returns the answer that APNs would give.
func (a *APNs) checkPush(r *http.Request, token string, body []byte) reply {
	switch {
	case r.ProtoMajor != 2:
		return refuse(505, "HTTP2Required")
	case r.Method != http.MethodPost:
		return refuse(405, "MethodNotAllowed")
	case !strings.HasPrefix(r.URL.Path, "/3/device/"):
		return refuse(404, "BadPath")
	case token == "":
		return refuse(400, "MissingDeviceToken")
	}
	if bad := a.checkCredentials(r); bad != nil {
		return *bad
	}
	if bad := checkHeaders(r); bad != nil {
		return *bad
	}
	switch topic := r.Header.Get("Apns-Topic"); {
	case topic == "":
		return refuse(400, "MissingTopic")
	case topic != a.Topic:
		return refuse(400, "TopicDisallowed")
	}
	switch {
	case len(body) == 0:
		return refuse(400, "PayloadEmpty")
	case len(body) > 4096:
		return refuse(413, "PayloadTooLarge")
	case json.Unmarshal(body, &struct{}{}) != nil:
		return refuse(400, "BadPayload")
	}
	a.mu.Lock()
	p, ok := a.phones[token]
	a.mu.Unlock()
	switch {
	case !ok:
		return refuse(400, "BadDeviceToken")
	case p.topic != a.Topic:
		return refuse(400, "DeviceTokenNotForTopic")
	case !p.gone.IsZero():
		return reply{status: 410, body: map[string]any{"reason": p.why, "timestamp": p.gone.UnixMilli()}}
	}
	return reply{status: 200}
}

// checkCredentials checks the provider token, the JWT that authenticates the sender. It refuses a
// token that is over an hour old, or that replaces another within 20 minutes.
func (a *APNs) checkCredentials(r *http.Request) *reply {
	no := func(status int, reason string) *reply { b := refuse(status, reason); return &b }
	scheme, text, ok := strings.Cut(r.Header.Get("Authorization"), " ")
	if !ok || !strings.EqualFold(scheme, "bearer") {
		return no(403, "MissingProviderToken")
	}
	claims := jwt.MapClaims{}
	token, err := jwt.NewParser(jwt.WithValidMethods([]string{"ES256"}), jwt.WithoutClaimsValidation()).
		ParseWithClaims(text, claims, func(*jwt.Token) (any, error) { return a.key, nil })
	if err != nil || token.Header["kid"] != a.KeyID || claims["iss"] != a.TeamID {
		return no(403, "InvalidProviderToken")
	}
	iat, err := claims.GetIssuedAt()
	if err != nil || iat == nil {
		return no(403, "InvalidProviderToken")
	}
	if age := a.now().Sub(iat.Time); age > time.Hour || age < -time.Minute {
		return no(403, "ExpiredProviderToken")
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if use := a.inUse[r.RemoteAddr]; use.token != text {
		if use.token != "" && a.now().Sub(use.since).Abs() < 20*time.Minute {
			return no(429, "TooManyProviderTokenUpdates")
		}
		if a.inUse == nil {
			a.inUse = map[string]tokenUse{}
		}
		a.inUse[r.RemoteAddr] = tokenUse{text, a.now()}
	}
	if text == a.token {
		return nil
	}
	if gap := iat.Unix() - a.issued; a.token != "" && gap > -20*60 && gap < 20*60 {
		return no(429, "TooManyProviderTokenUpdates")
	}
	a.token = text
	a.issued = iat.Unix()
	return nil
}

type tokenUse struct {
	token string
	since time.Time
}

var pushTypes = map[string]bool{
	"alert": true, "background": true, "controls": true, "location": true, "voip": true, "complication": true,
	"fileprovider": true, "mdm": true, "liveactivity": true, "pushtotalk": true, "widgets": true,
}

// checkHeaders checks the other headers.
func checkHeaders(r *http.Request) *reply {
	h := r.Header
	for name := range h {
		if strings.HasPrefix(name, "Apns-") && len(h[name]) > 1 {
			b := refuse(400, "DuplicateHeaders")
			return &b
		}
	}
	bad := ""
	if e := h.Get("Apns-Expiration"); e != "" {
		if _, err := strconv.ParseInt(e, 10, 64); err != nil {
			bad = "BadExpirationDate"
		}
	}
	kind, priority := h.Get("Apns-Push-Type"), h.Get("Apns-Priority")
	switch {
	case len(h.Get("Apns-Collapse-Id")) > 64:
		bad = "BadCollapseId"
	case !pushTypes[kind]:
		bad = "InvalidPushType"
	case priority != "" && priority != "1" && priority != "5" && priority != "10",
		kind == "background" && priority == "10":
		bad = "BadPriority"
	}
	if bad == "" {
		return nil
	}
	b := refuse(400, bad)
	return &b
}

// ForgetToken makes the mock forget which provider token it has seen last, as if 20
// minutes had passed.
func (a *APNs) ForgetToken() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.token = ""
	a.inUse = nil
}
