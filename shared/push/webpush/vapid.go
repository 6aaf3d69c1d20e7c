package webpush

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"blindpost/internal/util/memo"
	"blindpost/shared/table"
)

// KeyPartition is the partition of the VAPID key. It has nothing else, so that an IAM policy can deny it.
const KeyPartition = "vapid"

// keyItem holds the VAPID key. Every subscription is bound to it, so it lives in the table, which
// backup, restore and migrate carry.
var keyItem = table.Key{Partition: KeyPartition, Sort: "k"}

const (
	attrScalar = "d"
	// keyRefresh is how long a process keeps the key and the tokens that it has signed with it: the
	// table may be restored under a running function. Apple asks for no more than one token an hour.
	keyRefresh = time.Hour
	// tokenLife is well below the limit of 24 hours, to allow for clock skew.
	tokenLife = 12 * time.Hour
)

// IsLocalSubject reports whether a VAPID subject is under .local. Apple answers BadJwtToken to
// that, while the other push services accept it.
func IsLocalSubject(subject string) bool {
	u, err := url.Parse(strings.Replace(strings.ToLower(subject), "mailto:", "mailto://", 1))
	return err == nil && strings.HasSuffix(strings.TrimSuffix(u.Hostname(), "."), ".local")
}

// vapid signs the tokens with which the relay identifies itself to push services (VAPID, RFC 8292).
type vapid struct {
	table   table.Table
	subject string
	now     func() time.Time
	random  io.Reader
	cached  atomic.Pointer[signingKey]
}

type signingKey struct {
	private *ecdsa.PrivateKey
	public  []byte
	read    time.Time
	headers memo.Map[string] // by origin
}

func (v *vapid) current(ctx context.Context) (*signingKey, error) {
	now := v.now()
	if k := v.cached.Load(); k != nil && now.Sub(k.read).Abs() < keyRefresh {
		return k, nil
	}
	scalar, err := v.load(ctx)
	if err != nil {
		return nil, fmt.Errorf("failed to load the VAPID key: %w", err)
	}
	k := &signingKey{read: now}
	if k.private, err = ecdsa.ParseRawPrivateKey(elliptic.P256(), scalar); err == nil {
		k.public, err = k.private.PublicKey.Bytes()
	}
	if err != nil {
		return nil, fmt.Errorf("the stored VAPID key is damaged: %w", err)
	}
	v.cached.Store(k)
	return k, nil
}

// load reads the key, or creates it. If several processes create one at once, they all use the one
// that was stored first.
func (v *vapid) load(ctx context.Context) ([]byte, error) {
	it, err := v.table.Get(ctx, keyItem)
	if !errors.Is(err, table.ErrNotFound) {
		return it.Attrs[attrScalar].Raw(), err
	}
	key, err := newP256Key(v.random)
	if err != nil {
		return nil, err
	}
	_, err = v.table.Write(ctx, table.Op{
		Action: table.Put, Key: keyItem, Conds: []table.Cond{table.IfAbsent()}, Set: table.Attrs{attrScalar: table.Bytes(key.Bytes())},
	})
	if errors.Is(err, table.ErrCondition) {
		it, err = v.table.Get(ctx, keyItem)
		return it.Attrs[attrScalar].Raw(), err
	}
	return key.Bytes(), err
}

// authorization returns the Authorization header for the push service at origin.
func (v *vapid) authorization(ctx context.Context, origin string) (string, error) {
	k, err := v.current(ctx)
	if err != nil {
		return "", err
	}
	if header := k.headers.Get(origin); header != "" {
		return header, nil
	}
	claims := jwt.MapClaims{"aud": origin, "sub": v.subject, "exp": k.read.Add(tokenLife).Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(k.private)
	if err != nil {
		return "", fmt.Errorf("failed to sign a VAPID token: %w", err)
	}
	header := "vapid t=" + token + ", k=" + base64.RawURLEncoding.EncodeToString(k.public)
	k.headers.Put(origin, header)
	return header, nil
}
