package gateway

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"blindpost/internal/util/textfile"
)

// client is a relay that may use the gateway.
type client struct {
	name  string
	token [sha256.Size]byte
	quota int64 // wakes a day
}

// minToken is the length of the shortest bearer token.
const minToken = 20

var clientName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)
})

// SplitClients splits a clients file into words, and validates them. Each client has three: a name, which appears
// in the log, a bearer token, and a daily quota of wakes. An empty list is valid, so that the last client's access can
// be revoked. A # starts a comment at the beginning of a line, or after a client's three words. Errors give the line
// number, and never quote a token.
func SplitClients(text string) ([]string, error) {
	var words []string
	var lines []int // the line on which each client begins
	for n, line := range strings.Split(text, "\n") {
		for i, word := range strings.Fields(line) {
			if word[0] == '#' && (i == 0 || len(words)%3 == 0) { // a token may begin with #, a name cannot
				break
			}
			if len(words)%3 == 0 {
				lines = append(lines, n+1)
			}
			words = append(words, word)
		}
	}
	_, err := parseClients(words, func(i int) string { return fmt.Sprintf("line %d", lines[i]) })
	return words, err
}

func byNumber(i int) string { return fmt.Sprintf("client %d of the push gateway", i+1) }

// parseClients parses the words of a clients file. position describes where client i is, for errors.
func parseClients(words []string, position func(int) string) ([]client, error) {
	var all []client
	names := map[string]bool{}
	tokens := map[string]bool{}
	for one := range slices.Chunk(words, 3) {
		if len(one) < 3 {
			return nil, fmt.Errorf("%s: each line must have a name, a token and a number of wakes a day, with spaces between them", position(len(all)))
		}
		name := one[0]
		token := textfile.Unquote(one[1])
		quota, err := strconv.ParseInt(one[2], 10, 64)
		wrong := ""
		switch {
		case !clientName().MatchString(name) || names[name]:
			wrong = "its name must be unique and consist of letters, digits, dots and dashes; a comment begins with #"
		case len(token) < minToken:
			wrong = fmt.Sprintf("its token must have %d characters or more", minToken)
		case tokens[token]:
			wrong = "its token is also used by another client; each must have its own"
		case err != nil || quota < 1:
			wrong = "its number of wakes a day must be 1 or more"
		}
		if wrong != "" {
			return nil, fmt.Errorf("%s: %s", position(len(all)), wrong)
		}
		names[name] = true
		tokens[token] = true
		all = append(all, client{name, sha256.Sum256([]byte(token)), quota})
	}
	return all, nil
}

// authenticate returns the client whose bearer token is in an Authorization header. It compares
// tokens in constant time.
func authenticate(ctx context.Context, read func(context.Context) ([]string, error), header string) (client, bool, error) {
	words, err := read(ctx)
	if err != nil {
		return client{}, false, err
	}
	all, err := parseClients(words, byNumber)
	if err != nil {
		return client{}, false, err
	}
	scheme, token, _ := strings.Cut(header, " ")
	got := sha256.Sum256([]byte(textfile.Unquote(token)))
	found := client{}
	ok := false
	for _, c := range all {
		if subtle.ConstantTimeCompare(got[:], c.token[:]) == 1 && strings.EqualFold(scheme, "Bearer") {
			found = c
			ok = true
		}
	}
	return found, ok, nil
}
