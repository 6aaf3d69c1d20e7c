package readable

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// maxLink is the longest link of a notification, in bytes.
const maxLink = 8000

// Link returns a link in the form that a notification takes, or why a phone would not open it.
func Link(text string) (string, error) {
	text = strings.TrimSpace(text)
	scheme, rest, _ := strings.Cut(text, "://")
	scheme = strings.ToLower(scheme)
	// Browsers accept a stray % behind the host, and package url does not.
	u, err := url.Parse(strings.ReplaceAll(text, "%", "%25"))
	switch {
	case scheme != "https" && scheme != "http":
		return "", errors.New("a link must begin with https:// or http://")
	case err != nil || u.Hostname() == "" || text != strings.ToValidUTF8(text, ""):
		return "", errors.New("the link is not a valid URL")
	case u.User != nil:
		return "", errors.New("a link must have no user name or password, which could pass for its host")
	case len(text) > maxLink:
		return "", fmt.Errorf("a link must be at most %d bytes", maxLink)
	}
	return scheme + "://" + rest, nil
}
