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

	"blindpost/internal/textfile"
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

// SplitClients returns the words of a file of clients, checked as by [CheckClients]. A # at
// the start of a line, or behind the three words of a client, begins a comment. An error
// names the line.
func SplitClients(text string) ([]string, error) {
	var words []string
	var lines []int // in which each client begins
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
	_, err := clients(words, func(i int) string { return fmt.Sprintf("line %d", lines[i]) })
	return words, err
}

// CheckClients checks the words of a file of clients: for each of them a name, which
// appears in the log, a bearer token, and how many wakes it has a day. There may be no
// client, so that the last one can lose its access. No error quotes a token.
func CheckClients(words []string) error {
	_, err := clients(words, byNumber)
	return err
}

func byNumber(i int) string { return fmt.Sprintf("client %d of the push gateway", i+1) }

// clients reads words. place says where the client with an index stands.
func clients(words []string, place func(int) string) ([]client, error) {
	var all []client
	names, tokens := map[string]bool{}, map[string]bool{}
	for one := range slices.Chunk(words, 3) {
		if len(one) < 3 {
			return nil, fmt.Errorf("%s: each line must have a name, a token and a number of wakes a day, with spaces between them", place(len(all)))
		}
		name, token := one[0], textfile.Unquote(one[1])
		quota, err := strconv.ParseInt(one[2], 10, 64)
		wrong := ""
		switch {
		case !clientName().MatchString(name) || names[name]:
			wrong = "its name must be letters, digits, dots and dashes, and its own; a comment begins with #"
		case len(token) < minToken:
			wrong = fmt.Sprintf("its token must have %d characters or more", minToken)
		case tokens[token]:
			wrong = "its token is that of another client too; each must have its own"
		case err != nil || quota < 1:
			wrong = "its wakes a day must be a number, 1 or more"
		}
		if wrong != "" {
			return nil, fmt.Errorf("%s: %s", place(len(all)), wrong)
		}
		names[name], tokens[token] = true, true
		all = append(all, client{name, sha256.Sum256([]byte(token)), quota})
	}
	return all, nil
}

// find returns the client with a bearer token. It takes the same time for every token.
func find(ctx context.Context, read func(context.Context) ([]string, error), header string) (client, bool, error) {
	words, err := read(ctx)
	if err != nil {
		return client{}, false, err
	}
	all, err := clients(words, byNumber)
	if err != nil {
		return client{}, false, err
	}
	scheme, token, _ := strings.Cut(header, " ")
	got := sha256.Sum256([]byte(textfile.Unquote(token)))
	found, ok := client{}, false
	for _, c := range all {
		if subtle.ConstantTimeCompare(got[:], c.token[:]) == 1 && strings.EqualFold(scheme, "Bearer") {
			found, ok = c, true
		}
	}
	return found, ok, nil
}
