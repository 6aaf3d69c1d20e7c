package fcm

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"

	"blindpost/internal/util/pemfile"
	"blindpost/internal/util/textfile"
)

// Account is a Google service account with its private key.
type Account struct {
	Project, email, keyID, tokenURL string
	key                             *rsa.PrivateKey
}

// ReadAccount reads the JSON file of a service account. No error quotes the text.
func ReadAccount(text string) (Account, error) {
	var f struct {
		Type     string `json:"type"`
		Project  string `json:"project_id"`
		KeyID    string `json:"private_key_id"`
		Key      string `json:"private_key"`
		Email    string `json:"client_email"`
		TokenURL string `json:"token_uri"`
	}
	doc, err := textfile.Decode([]byte(text))
	if err != nil {
		return Account{}, err
	}
	err = json.Unmarshal(doc, &f)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && syntax.Offset > 1 { // its message quotes the text
		return Account{}, fmt.Errorf("the JSON of the service account is damaged or cut off in line %d", 1+bytes.Count(doc[:syntax.Offset-1], []byte("\n")))
	}
	if err != nil || f.Type != "service_account" {
		return Account{}, errors.New(`not a service account: the file must be JSON with "type": "service_account"`)
	}
	if f.Project == "" || f.Email == "" {
		return Account{}, errors.New("the service account has no project_id or no client_email")
	}
	if u, err := url.Parse(f.TokenURL); err != nil || u.Scheme != "https" || u.Host == "" {
		return Account{}, errors.New("token_uri of the service account must begin with https://")
	}
	key, err := readKey(f.Key)
	if err != nil {
		return Account{}, err
	}
	return Account{Project: f.Project, email: f.Email, keyID: f.KeyID, tokenURL: f.TokenURL, key: key}, nil
}

func readKey(text string) (*rsa.PrivateKey, error) {
	file, err := pemfile.Parse("", []byte(text))
	var parsed crypto.Signer
	if err == nil {
		parsed, err = file.PrivateKey()
	}
	if err != nil {
		return nil, fmt.Errorf("private_key of the service account: %w", err)
	}
	key, ok := parsed.(*rsa.PrivateKey)
	if !ok {
		return nil, errors.New("private_key of the service account must be an RSA key")
	}
	return key, nil
}

// String hides the key.
func (a Account) String() string { return "service account of " + a.Project }

// GoString hides the key too.
func (a Account) GoString() string { return a.String() }
