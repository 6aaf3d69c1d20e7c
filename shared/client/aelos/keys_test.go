package aelos

import (
	"bytes"
	"testing"
)

func TestKeyPairIsSavedAndLoaded(t *testing.T) {
	keys := newKeys(t)
	saved := keys.Secret()
	loaded, err := KeyPairFromSecret(saved)
	clear(saved) // neither pair may share its memory with the caller
	if err != nil || loaded != keys || bytes.Equal(keys.Secret(), saved) {
		t.Errorf("KeyPairFromSecret(Secret()) returned another pair, or the error %v", err)
	}
	for _, size := range []int{0, 31, 33, 64} {
		if _, err := KeyPairFromSecret(make([]byte, size)); err == nil {
			t.Errorf("KeyPairFromSecret of %d bytes succeeded, want an error", size)
		}
	}
}

// The pair is the boat's in testdata/session.json, which libsodium has made.
func TestKeyOfLibsodiumLoads(t *testing.T) {
	keys, err := KeyPairFromSecret(unhex(t, "525960676e757c838a91989fa6adb4bbc2c9d0d7dee5ecf3fa01080f161d242b"))
	want := PublicKey(unhex(t, "746655c656dbc51442507ba6ff2358fa641eefde6fc57c16c4aa488437eb615f"))
	if err != nil || keys.Public != want {
		t.Errorf("KeyPairFromSecret has the public key %x (%v), want %x", keys.Public, err, want)
	}
}
