package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"time"

	"blindpost/shared/client/aelos"
)

// printPublicKey prints the public key of a key file, which it creates if there is none.
func printPublicKey(file string) error {
	if err := createKeys(file); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	keys, err := loadKeys(file)
	if err != nil {
		return err
	}
	_, err = fmt.Printf("%x\n", keys.Public)
	return err
}

func createKeys(file string) error {
	keys, err := aelos.GenerateKeyPair(rand.Reader)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(keys.Secret())
	return errors.Join(err, f.Sync(), f.Close())
}

func loadKeys(file string) (aelos.KeyPair, error) {
	secret, err := os.ReadFile(file)
	if err != nil {
		return aelos.KeyPair{}, err
	}
	keys, err := aelos.KeyPairFromSecret(secret)
	if err != nil {
		return aelos.KeyPair{}, fmt.Errorf("%s: %w", file, err)
	}
	return keys, nil
}

func parsePublicKeys(texts []string) ([]aelos.PublicKey, error) {
	var keys []aelos.PublicKey
	for _, text := range texts {
		key, err := hex.DecodeString(text)
		if err != nil || len(key) != len(aelos.PublicKey{}) {
			return nil, errors.New("a public key must be the 64 hexadecimal digits that `aelos key` prints")
		}
		keys = append(keys, aelos.PublicKey(key))
	}
	return keys, nil
}

// clientThatTrusts returns a client that trusts only the certificates in a file, or the system's if file is "".
func clientThatTrusts(file string) (*http.Client, error) {
	if file == "" {
		return http.DefaultClient, nil
	}
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if ok := roots.AppendCertsFromPEM(pem); !ok {
		return nil, fmt.Errorf("%s must contain a certificate in PEM", file)
	}
	config := &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config}}, nil
}

// The lifetimes of the tokens are those of the specification.

func boatClaims(org, boat string) aelos.Claims {
	return aelos.BoatClaims(org, boat, time.Now().Add(24*time.Hour))
}

func viewerClaims(org, boat, user string) aelos.Claims {
	return aelos.ViewerClaims(org, user, boat, time.Now().Add(time.Hour))
}

func printToken(secretFile string, claims aelos.Claims) error {
	text, err := os.ReadFile(secretFile)
	if err != nil {
		return err
	}
	secrets := strings.Fields(string(trim(text))) // during a rotation the file has two, and the relay accepts both
	if len(secrets) == 0 {
		return fmt.Errorf("%s must contain the relay's secret", secretFile)
	}
	token, err := aelos.Mint([]byte(secrets[0]), claims)
	if err != nil {
		return err
	}
	_, err = fmt.Println(token)
	return err
}
