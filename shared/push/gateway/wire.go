// Package gateway lets a relay without the keys of an app wake its phones through a relay that has
// them. The keys belong to whoever publishes the app.
//
// # What goes over the wire
//
// The relay without keys sends POST /v1/push over HTTPS, with its own bearer token, for one phone:
//
//	{"platform":"ios","token":"...","wake":{"app":"skald","namespace":"HEX"},"ttl":604800}
//	{"platform":"android","token":"...","address":"installation","wake":{"app":"agentknock"},"ttl":86400}
//
// There is no place for content: the gateway makes the payload itself. So a gateway learns which
// phone is woken, when, by which relay, and for which namespace; and nothing of any message. The
// answer is {"result":WORD}, with a status:
//
//	200 ok              the provider has accepted the wake
//	400 invalid         the request is malformed
//	401 unauthorized    the bearer token is unknown
//	410 token_gone      the phone's token is dead: forget it
//	422 suspended       the provider currently rejects this token
//	429 quota           the daily quota is used up, see Retry-After
//	501 not_configured  the gateway has no keys for the platform
//	503 failed          the provider is not available, see Retry-After
//	503 refused         the provider rejects all pushes from the gateway, see Retry-After
package gateway

import (
	"encoding/hex"
	"errors"
	"net/http"
	"time"

	"blindpost/shared/push"
)

// Path is where a gateway listens.
const Path = "/v1/push"

const (
	maxRequest = 8 << 10 // bytes
	maxAnswer  = 4 << 10 // bytes
	maxToken   = 4096    // bytes of a phone's token
	maxTTL     = 28 * 24 * time.Hour
)

// request is the body of a request.
type request struct {
	Platform string `json:"platform"`
	Token    string `json:"token"`
	// Address is empty or "installation": the token is a Firebase installation id.
	Address string `json:"address,omitempty"`
	Wake    wake   `json:"wake"`
	// TTL is how long the provider keeps the wake, in seconds.
	TTL int64 `json:"ttl,omitempty"`
}

type wake struct {
	App       push.App `json:"app"`
	Namespace string   `json:"namespace,omitempty"`
}

type answer struct {
	Result string `json:"result"`
}

const installation = "installation"

var platforms = map[string]push.Platform{push.IOS.String(): push.IOS, push.Android.String(): push.Android}

// encode makes the request for a push of any kind.
func encode(n push.Notification) request {
	r := request{Platform: n.Platform.String(), Token: n.Token, Wake: wake{App: n.Hint.App}, TTL: int64(n.TTL / time.Second)}
	if n.Address == push.InstallationID {
		r.Address = installation
	}
	if n.Hint.App == push.Skald {
		r.Wake.Namespace = hex.EncodeToString(n.Hint.Namespace[:])
	}
	return r
}

var errRequest = errors.New("the request is malformed")

// wake builds the notification that r asks for, using the gateway's own alert text.
func (r request) wake(text push.Text) (push.Notification, error) {
	h := push.Hint{App: r.Wake.App, Text: text}
	if h.App == push.Skald {
		n, err := hex.DecodeString(r.Wake.Namespace)
		if err != nil || len(n) != len(h.Namespace) {
			return push.Notification{}, errRequest
		}
		copy(h.Namespace[:], n)
	}
	address := push.DeviceToken
	switch r.Address {
	case "":
	case installation:
		address = push.InstallationID
	default:
		return push.Notification{}, errRequest
	}
	if r.Token == "" || len(r.Token) > maxToken || platforms[r.Platform] == 0 || r.TTL < 0 {
		return push.Notification{}, errRequest
	}
	n, err := h.Wake(platforms[r.Platform], r.Token, address)
	if err != nil {
		return push.Notification{}, errRequest
	}
	n.TTL = time.Duration(min(r.TTL, int64(maxTTL/time.Second))) * time.Second
	return n, nil
}

// statuses are the HTTP statuses of the results.
var statuses = map[string]int{
	"ok": http.StatusOK, "invalid": http.StatusBadRequest, "unauthorized": http.StatusUnauthorized, "token_gone": http.StatusGone,
	"suspended": http.StatusUnprocessableEntity, "quota": http.StatusTooManyRequests, "not_configured": http.StatusNotImplemented,
	"failed": http.StatusServiceUnavailable, "refused": http.StatusServiceUnavailable,
}
