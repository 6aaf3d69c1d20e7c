package push

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/util/textfile"
	"blindpost/shared/push"
)

// readToken reads the token of a phone from a file, or from the input if name is "-".
func readToken(e cli.Env, name string, platform push.Platform) (string, error) {
	var text []byte
	var err error
	if name == "-" {
		text, err = textfile.ReadAll(e.Stdin, textfile.MaxPasted)
	} else {
		text, err = textfile.Read(name, textfile.MaxPasted)
	}
	if named, ok := errors.AsType[*fs.PathError](err); ok && named.Op == "open" {
		return "", fmt.Errorf("the token file cannot be opened (%w): give its name, not the token", named.Err)
	}
	if err != nil {
		return "", fmt.Errorf("failed to read the token: %w", err)
	}
	token := textfile.Unquote(string(text))
	switch {
	case token == "":
		return "", errors.New("the token file is empty")
	case platform == push.IOS:
		return appleToken(token)
	case strings.ContainsFunc(token, textfile.IsBlank):
		return "", errors.New("the token file must hold one word")
	}
	return token, nil
}

// appleToken returns a device token in hexadecimal. Apps log it in hexadecimal, in the grouped
// format of NSData.description, or in base64.
func appleToken(text string) (string, error) {
	const usual = 32 // bytes; simulators have longer tokens
	if _, bytes, ok := strings.Cut(text, "bytes = "); ok {
		text = strings.TrimSuffix(bytes, "}")
	}
	if strings.Contains(text, "...") || strings.Contains(text, "…") {
		return "", errors.New("the token is abbreviated: let the app print all its bytes as hexadecimal digits")
	}
	words := strings.Fields(text)
	if len(words) > 1 && len(words[0]) >= 2*usual && len(words[0]) == len(words[len(words)-1]) {
		return "", errors.New("the file holds several tokens: keep one")
	}
	text = textfile.WithoutBlanks(text)
	digits := strings.NewReplacer(":", "", "-", "").Replace(strings.TrimPrefix(text, "0x"))
	if token, err := hex.DecodeString(digits); err == nil && len(token) > 0 {
		return hex.EncodeToString(token), nil
	}
	if token, err := base64.StdEncoding.DecodeString(text); err == nil && len(token) == usual {
		return hex.EncodeToString(token), nil
	}
	return "", errors.New("this is not an iPhone token, which is hexadecimal and usually has 64 digits; a Firebase token needs --platform android")
}
