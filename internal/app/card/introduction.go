package card

import "encoding/hex"

// An introduction is a card (a request shown on a phone) that asks the phone to pair with several other computers at
// once.

// MaxComputers bounds the computers of one introduction.
const MaxComputers = 64

// Computer is one that a phone is asked to pair with. Its public keys are in hexadecimal.
type Computer struct {
	Name     string `json:"name"`
	Key      string `json:"key"`
	Exchange string `json:"exchange"`
}

// PhoneKeys are the public keys that a phone uses with one computer of an introduction.
type PhoneKeys struct {
	Key, Exchange [32]byte
	// Paired says that the phone is paired with that computer already, under these keys.
	Paired bool
}

// PhoneKeys parses a yes to an introduction. Answers has three strings for each computer: the phone's signing key and
// exchange key in hex, and "new" or "paired". It returns nil if any is malformed.
func (r Response) PhoneKeys() (all []PhoneKeys) {
	for _, answer := range r.Answers {
		if len(answer) != 3 || (answer[2] != "new" && answer[2] != "paired") {
			return nil
		}
		keys := PhoneKeys{Paired: answer[2] == "paired"}
		for i, to := range []*[32]byte{&keys.Key, &keys.Exchange} {
			key, err := hex.DecodeString(answer[i])
			if err != nil || len(key) != len(to) {
				return nil
			}
			copy(to[:], key)
		}
		all = append(all, keys)
	}
	return all
}

func acceptsIntroduction(c Card, r Response) bool {
	return !r.Yes || len(r.PhoneKeys()) == len(c.Computers)
}
