package fcm

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"blindpost/shared/push"
)

const (
	// scope is the OAuth scope that the service account requests.
	scope = "https://www.googleapis.com/auth/firebase.messaging"
	// assertionSlack is how long an assertion is valid before and after now, to allow for clock
	// skew. Google accepts at most an hour in total.
	assertionSlack = 5 * time.Minute
	// renewBefore is how long before its expiry an access token is renewed.
	renewBefore = 5 * time.Minute
)

// tokenCache caches an account's access token, which it gets in exchange for an assertion signed
// with the account's key (RFC 7523). It is safe for concurrent use.
type tokenCache struct {
	account Account
	client  *http.Client
	now     func() time.Time

	fetching chan struct{} // a lock, held by the caller that is fetching a token

	mu    sync.Mutex
	token string
	since time.Time
	life  time.Duration
}

func newTokenCache(a Account, client *http.Client, now func() time.Time) *tokenCache {
	return &tokenCache{account: a, client: client, now: now, fetching: make(chan struct{}, 1)}
}

// current returns the cached access token, or "" if one must be fetched. The token's age is
// measured in elapsed time, not by the wall clock.
func (t *tokenCache) current() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if age := t.now().Sub(t.since); age < 0 || age >= t.life {
		return ""
	}
	return t.token
}

// forget drops a token that FCM has rejected.
func (t *tokenCache) forget(token string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.token == token {
		t.token = ""
	}
}

// get returns the access token. One caller at a time fetches a new one.
func (t *tokenCache) get(ctx context.Context) (string, error) {
	if token := t.current(); token != "" {
		return token, nil
	}
	select {
	case t.fetching <- struct{}{}:
		defer func() { <-t.fetching }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if token := t.current(); token != "" {
		return token, nil
	}
	since := t.now()
	token, life, err := t.fetch(ctx, since)
	if err != nil {
		return "", err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	// A short-lived token is used for half of its lifetime.
	t.token = token
	t.since = since
	t.life = max(life-renewBefore, life/2)
	return token, nil
}

func (t *tokenCache) fetch(ctx context.Context, now time.Time) (string, time.Duration, error) {
	a := t.account
	assertion := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{
		"iss": a.email, "scope": scope, "aud": a.tokenURL, "iat": now.Add(-assertionSlack).Unix(), "exp": now.Add(assertionSlack).Unix(),
	})
	assertion.Header["kid"] = a.keyID
	signed, err := assertion.SignedString(a.key)
	if err != nil {
		return "", 0, fmt.Errorf("failed to sign the request for an access token: %w", err)
	}
	form := url.Values{"grant_type": {"urn:ietf:params:oauth:grant-type:jwt-bearer"}, "assertion": {signed}}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, a.tokenURL, strings.NewReader(form.Encode()))
	if err != nil {
		return "", 0, fmt.Errorf("failed to ask for an access token: %w", err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res, err := t.client.Do(req)
	if err != nil {
		return "", 0, push.Unanswered(ctx, "Google's token server", err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
	if err != nil {
		return "", 0, push.Unanswered(ctx, "Google's token server", err)
	}
	var got struct {
		Token   string `json:"access_token"`
		Seconds int64  `json:"expires_in"`
		Error   string `json:"error"`
	}
	failed := json.Unmarshal(text, &got) != nil
	if res.StatusCode == http.StatusOK && !failed && got.Token != "" && got.Seconds > 0 {
		return got.Token, time.Duration(min(got.Seconds, 3600)) * time.Second, nil
	}
	f := &push.Failure{Cause: push.Unavailable, Provider: "Google's token server", Reason: push.Word(got.Error)}
	f.After = push.RetryAfter(res.Header, now, 0)
	if res.StatusCode >= 400 && res.StatusCode < 500 && res.StatusCode != http.StatusTooManyRequests {
		f.Cause = push.Refused
		f.Advice = "Google rejected the key of the service account: it may be revoked, or the clock of this machine is wrong"
	}
	return "", 0, f
}
