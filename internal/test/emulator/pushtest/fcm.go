package pushtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// FCM is a mock of Firebase Cloud Messaging for one project, with the token server of Google at
// /token. It takes the assertions of one service account.
type FCM struct {
	server
	Project, Email string
	// Life is how long an access token is good.
	Life time.Duration
	// AnyFID says that every installation id is known.
	AnyFID bool

	key *rsa.PrivateKey

	mu     sync.Mutex
	tokens map[string]time.Time // access tokens, and when they end
	phones map[string]target
	issued int
	// collapsible holds, for each phone, when its budget of collapsible messages is whole again.
	collapsible map[string]time.Time
}

// target is what FCM knows of a registration token or an installation id.
type target struct {
	fid   bool
	other bool // of another project
}

// NewFCM starts a mock. All mocks share one RSA key, because generating it is slow.
func NewFCM(now func() time.Time) (*FCM, error) { return NewFCMOn(nil, now) }

// NewFCMOn is NewFCM for a listener that already exists.
func NewFCMOn(l net.Listener, now func() time.Time) (*FCM, error) {
	key, err := accountKey()
	if err != nil {
		return nil, err
	}
	f := &FCM{
		Project: "example-project", Email: "push@example-project.iam.gserviceaccount.com", Life: time.Hour, key: key,
		tokens: map[string]time.Time{}, phones: map[string]target{}, collapsible: map[string]time.Time{},
	}
	f.now = now
	f.listener = l
	f.streams = 100
	return f, f.start(f)
}

var accountKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// Account is the file of the service account.
func (f *FCM) Account() string {
	der, err := x509.MarshalPKCS8PrivateKey(f.key)
	if err != nil {
		return ""
	}
	b, _ := json.Marshal(map[string]string{
		"type": "service_account", "project_id": f.Project, "client_email": f.Email, "private_key_id": "key-1",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), "token_uri": f.URL() + "/token",
		"client_id": "1", "auth_uri": f.URL() + "/auth",
	})
	return string(b)
}

// Install makes a registration token known, InstallFID an installation id, and
// InstallOther a token of another project.
func (f *FCM) Install(token string)      { f.set(token, target{}) }
func (f *FCM) InstallFID(fid string)     { f.set(fid, target{fid: true}) }
func (f *FCM) InstallOther(token string) { f.set(token, target{other: true}) }

func (f *FCM) set(token string, t target) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.phones[token] = t
}

// Revoke ends all access tokens, before their time.
func (f *FCM) Revoke() {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(f.tokens)
}

// Issued is how many access tokens were issued.
func (f *FCM) Issued() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.issued
}

// ServeHTTP implements http.Handler.
func (f *FCM) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
	if err != nil {
		return
	}
	r = r.WithContext(context.WithValue(r.Context(), bodyKey{}, body))
	if r.URL.Path == "/token" {
		f.issue(w, r, body)
		return
	}
	f.answer(w, r, func() (reply, string) { return f.checkPush(r, body) })
}

// googleAudience is the audience that Google's own libraries name, whatever the account says.
const googleAudience = "https://oauth2.googleapis.com/token"

// issue is the token server.
func (f *FCM) issue(w http.ResponseWriter, r *http.Request, body []byte) {
	say := func(status int, v any) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(v)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	claims := jwt.MapClaims{}
	_, err := jwt.NewParser(jwt.WithValidMethods([]string{"RS256"}), jwt.WithAudience(f.URL()+"/token", googleAudience),
		jwt.WithIssuer(f.Email), jwt.WithExpirationRequired(), jwt.WithIssuedAt(), jwt.WithLeeway(10*time.Second), jwt.WithTimeFunc(f.now)).
		ParseWithClaims(r.PostFormValue("assertion"), claims, func(*jwt.Token) (any, error) { return &f.key.PublicKey, nil })
	scopes, _ := claims["scope"].(string)
	iat, _ := claims.GetIssuedAt()
	exp, _ := claims.GetExpirationTime()
	switch {
	case r.PostFormValue("grant_type") != "urn:ietf:params:oauth:grant-type:jwt-bearer":
		say(400, map[string]string{"error": "unsupported_grant_type"})
	case err != nil || iat == nil || exp.Sub(iat.Time) > time.Hour:
		say(400, map[string]string{"error": "invalid_grant", "error_description": "Invalid JWT"})
	case !strings.Contains(scopes, "https://www.googleapis.com/auth/firebase.messaging") && !strings.Contains(scopes, "https://www.googleapis.com/auth/cloud-platform"):
		say(400, map[string]string{"error": "invalid_scope"})
	default:
		token := "ya29." + rand.Text()
		f.mu.Lock()
		f.tokens[token] = f.now().Add(f.Life)
		f.issued++
		f.mu.Unlock()
		say(200, map[string]any{"access_token": token, "expires_in": int(f.Life / time.Second), "token_type": "Bearer"})
	}
}

// message is what FCM takes of a message; it refuses unknown fields.
type message struct {
	ValidateOnly bool `json:"validate_only"`
	Message      struct {
		Token        string            `json:"token"`
		FID          string            `json:"fid"`
		Topic        string            `json:"topic"`
		Condition    string            `json:"condition"`
		Data         map[string]string `json:"data"`
		Notification json.RawMessage   `json:"notification"`
		Android      struct {
			Priority string `json:"priority"`
			TTL      string `json:"ttl"`
			Collapse string `json:"collapse_key"`
		} `json:"android"`
	} `json:"message"`
}

var seconds = regexp.MustCompile(`^[0-9]+(\.[0-9]{1,9})?s$`)

const (
	badRequest = "type.googleapis.com/google.rpc.BadRequest"
	fcmError   = "type.googleapis.com/google.firebase.fcm.v1.FcmError"
)

// Refusal returns the JSON body of an FCM error. word is the status name, such as NOT_FOUND, and text
// the message. code and field, if set, add an FcmError and a BadRequest detail.
func Refusal(status int, word, text, code, field string) string {
	b, _ := json.Marshal(refusal(status, word, text, code, field).body)
	return string(b)
}

func refusal(status int, word, text, code, field string) reply {
	details := []any{}
	if code != "" {
		details = append(details, map[string]any{"@type": fcmError, "errorCode": code})
	}
	if field != "" {
		details = append(details, map[string]any{"@type": badRequest, "fieldViolations": []any{map[string]any{"field": field, "description": text}}})
	}
	return reply{status: status, body: map[string]any{"error": map[string]any{"code": status, "message": text, "status": word, "details": details}}}
}

// checkPush validates a push, and returns the answer that FCM would give, and the push's target.
func (f *FCM) checkPush(r *http.Request, body []byte) (reply, string) {
	if r.Method != http.MethodPost || r.URL.Path != "/v1/projects/"+f.Project+"/messages:send" {
		return refusal(404, "NOT_FOUND", "Requested entity was not found.", "", ""), ""
	}
	f.mu.Lock()
	end := f.tokens[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")]
	f.mu.Unlock()
	if !f.now().Before(end) {
		return refusal(401, "UNAUTHENTICATED", "Request had invalid authentication credentials.", "", ""), ""
	}
	var m message
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(&m); err != nil {
		return refusal(400, "INVALID_ARGUMENT", "Invalid JSON payload received.", "", "message"), ""
	}
	targets := 0
	name := ""
	for _, t := range []string{m.Message.Token, m.Message.FID, m.Message.Topic, m.Message.Condition} {
		if t != "" {
			targets++
			name = t
		}
	}
	size := 0
	for k, v := range m.Message.Data {
		size += len(k) + len(v)
	}
	a := m.Message.Android
	f.mu.Lock()
	p, known := f.phones[name]
	if !known && f.AnyFID && m.Message.FID != "" {
		p = target{fid: true}
		known = true
	}
	f.mu.Unlock()
	switch {
	case targets != 1:
		return refusal(400, "INVALID_ARGUMENT", "Exactly one of token, fid, topic or condition is required", "", "message"), name
	case a.Priority != "" && !strings.EqualFold(a.Priority, "high") && !strings.EqualFold(a.Priority, "normal"):
		return refusal(400, "INVALID_ARGUMENT", "Invalid value", "", "message.android.priority"), name
	case a.TTL != "" && !seconds.MatchString(a.TTL):
		return refusal(400, "INVALID_ARGUMENT", "Invalid value", "", "message.android.ttl"), name
	case slices.ContainsFunc(slices.Collect(maps.Keys(m.Message.Data)), reservedKey):
		return refusal(400, "INVALID_ARGUMENT", "Invalid data payload key", "INVALID_ARGUMENT", "message.data"), name
	case a.Collapse != "" && !f.takeCollapsible(name):
		// FCM answers 200 and delivers minutes later, which a test would not see.
		return refusal(429, "RESOURCE_EXHAUSTED", "Collapsible messages to this device are delayed", "QUOTA_EXCEEDED", ""), name
	case size > 4096:
		return refusal(400, "INVALID_ARGUMENT", "Android message is too big", "INVALID_ARGUMENT", ""), name
	case !known && m.Message.Token != "" && !strings.Contains(name, ":"):
		return refusal(400, "INVALID_ARGUMENT", "The registration token is not a valid FCM registration token", "INVALID_ARGUMENT", ""), name
	case known && p.other:
		return refusal(403, "PERMISSION_DENIED", "SenderId mismatch", "SENDER_ID_MISMATCH", ""), name
	case known && p.fid && m.Message.Token != "":
		// Google is reported to accept this for a transition. The mock refuses it, so that the relay cannot rely on that.
		return refusal(400, "INVALID_ARGUMENT", "The registration token is not a valid FCM registration token", "INVALID_ARGUMENT", ""), name
	case !known || p.fid != (m.Message.FID != ""):
		return refusal(404, "NOT_FOUND", "Requested entity was not found.", "UNREGISTERED", ""), name
	}
	return reply{status: 200, body: map[string]string{"name": "projects/" + f.Project + "/messages/0:1"}}, name
}

// reservedKey reports whether FCM refuses a key of the data, by its reference and its guide.
func reservedKey(key string) bool {
	return key == "from" || key == "message_type" || key == "notification" || key == "collapse_key" ||
		strings.HasPrefix(key, "google") || strings.HasPrefix(key, "gcm")
}

// takeCollapsible reports whether a message with a collapse key is within FCM's rate limit, a token
// bucket for each phone that holds 20 and gains one every 3 minutes.
func (f *FCM) takeCollapsible(phone string) bool {
	const burst, refill = 20, 3 * time.Minute
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	owed := max(f.collapsible[phone].Sub(now), 0) + refill
	if owed > burst*refill {
		return false
	}
	f.collapsible[phone] = now.Add(owed)
	return true
}
