package settings

import (
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"blindpost/internal/util/textfile"
	"blindpost/internal/util/trylisten"
)

// kind is a type of setting value. unit is its placeholder in the help, want describes valid values
// in errors, and read parses one.
type kind[T any] struct {
	unit string
	want string
	read func(string) (T, bool)
	// badEntry is set for a list. It returns the entry that read rejects, if a single entry is at fault.
	badEntry func(string) string
	// explain, if set, may return a more specific error than want for a text that read rejects.
	explain func(string) error
}

var (
	count    = kind[int64]{unit: "NUMBER", want: "a whole number, 0 or more", read: readCount}
	size     = kind[int64]{unit: "BYTES", want: "a number of bytes, such as 65536, 64KiB or 4MiB", read: readSize}
	duration = kind[time.Duration]{unit: "TIME", want: "a time with its unit, such as 500ms, 30s, 168h or 7d", read: readDuration}
	boolean  = kind[bool]{want: "true or false", read: readSwitch}
	level    = kind[slog.Level]{unit: "LEVEL", want: "debug, info, warn or error", read: readLevel}

	text          = textOf("TEXT", "text", func(string) bool { return true })
	nonEmpty      = textOf("NAME", "text that is not empty", isNonEmpty)
	folder        = pathOf("FOLDER", "the name of a folder", isNonEmpty)
	file          = pathOf("FILE", "the name of a file", func(string) bool { return true })
	listener      = textOf("ADDRESS", "an address such as :8443 or 127.0.0.1:8443, with a port from 0 to 65535", isAddress)
	fifoQueue     = textOf("URL", "the URL of a FIFO queue, which ends in .fifo", func(s string) bool { return isURL(s) && strings.HasSuffix(s, ".fifo") })
	standardQueue = textOf("URL", "the URL of a standard queue: a FIFO queue cannot delay a job", func(s string) bool { return isURL(s) && !strings.HasSuffix(s, ".fifo") })
	link          = textOf("URL", "a URL such as https://relay.example.org, with no more than a host and a path", isURL)
	endpoint      = textOf("URL", "a URL such as https://relay.example.org, with no more than a host and a path, and no trailing slash", func(s string) bool { return isURL(s) && !strings.HasSuffix(s, "/") })
	line          = textOf("TEXT", "a line of at most 200 characters", matches(`[^\p{Cc}]{1,200}`))
	pushText      = textOf("TEXT", "a line of at most 256 bytes", func(s string) bool {
		return len(s) <= 256 && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
	})
	appleID   = kind[string]{unit: "ID", want: "ten letters and digits", read: func(s string) (string, bool) { return strings.ToUpper(s), isAppleID(s) }}
	isAppleID = matches(`[A-Za-z0-9]{10}`)
	bundle    = textOf("ID", "a bundle id such as org.example.app", matches(`[A-Za-z0-9.-]{1,255}`))
	path      = textOf("PATH", "a path such as /v1/ws", matches(`(?:/[A-Za-z0-9._~-]+)+`))
	header    = textOf("HEADER", "the name of a header, other than X-Forwarded-For", func(s string) bool {
		return headerName(s) && !strings.EqualFold(s, "X-Forwarded-For")
	})
	headerName = matches(`[A-Za-z0-9-]+`)
	secretARN  = textOf("ARN", "the ARN of a secret, not the secret itself", func(s string) bool { return strings.HasPrefix(s, "arn:") })

	// widePath also has the punctuation that a path pattern of CloudFront takes literally, and may end in a slash.
	widePath = textOf("PATH", "a path such as /relay", matches(`/[A-Za-z0-9._~:@+/-]+`))
	// trimmedLine is read without the white space around it.
	trimmedLine = kind[string]{unit: line.unit, want: line.want, read: func(s string) (string, bool) { return line.read(strings.TrimSpace(s)) }}
	// addressOrOff reads an address, or "off" for none.
	addressOrOff = kind[string]{unit: "ADDRESS", want: "an address such as 127.0.0.1:9464, or off", read: func(s string) (string, bool) {
		if slices.Contains([]string{"", "off", "no", "false", "none", "disabled"}, strings.ToLower(s)) {
			return "", true
		}
		return s, isAddress(s)
	}}
	// loopback is like addressOrOff, for an address that only this computer can reach.
	loopback = kind[string]{unit: addressOrOff.unit, want: "a loopback address such as 127.0.0.1:21843, or off", read: func(s string) (string, bool) {
		address, ok := addressOrOff.read(s)
		return address, ok && (address == "" || trylisten.IsAddress(address))
	}}
	// domain is converted to lower case.
	domain = kind[string]{unit: "DOMAIN", want: "a host name such as relay.example.org, neither an address nor a wildcard", read: func(s string) (string, bool) {
		s = strings.TrimSuffix(strings.ToLower(s), ".")
		return s, len(s) <= 253 && domainName(s)
	}}
	domainName = matches(`(?:[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?`)
	domains    = listOf("DOMAINS", "host names such as relay.example.org or IP addresses, without wildcards, separated by commas", readHost)
	hostPorts  = listOf("HOSTS", "hosts such as ntfy.example.org or 10.0.0.5:8443, separated by commas", func(s string) (string, bool) {
		s = strings.ToLower(s)
		u, err := url.Parse("https://" + s)
		return s, err == nil && u.Host == s && u.Hostname() != "" && !strings.ContainsAny(s, `*;"'`) && !strings.HasSuffix(s, ":")
	})
	// contact excludes the names that Apple's push service refuses.
	contact = textOf("URL", "a mailto: or https: URL, at neither localhost nor a name that ends in .invalid", func(s string) bool {
		u, err := url.Parse(strings.Replace(strings.ToLower(s), "mailto:", "mailto://", 1))
		return err == nil && (u.Scheme == "https" || (u.Scheme == "mailto" && u.User != nil)) && strings.Contains(u.Hostname(), ".") &&
			!strings.HasSuffix(u.Hostname(), ".invalid") && !strings.HasSuffix(u.Hostname(), ".localhost")
	})
	networks = listOf("ADDRESSES", "addresses or CIDRs such as 10.0.0.0/8, separated by commas", readNetwork)
)

// readHost reads a host name, or an IP address in its canonical form, which is what ACME demands.
func readHost(s string) (string, bool) {
	if a, err := netip.ParseAddr(s); err == nil {
		return a.Unmap().String(), a.Zone() == "" && !a.IsUnspecified() && !a.IsMulticast()
	}
	return domain.read(s)
}

func textOf(unit, want string, fits func(string) bool) kind[string] {
	return kind[string]{unit: unit, want: want, read: func(s string) (string, bool) { return s, fits(s) }}
}

// oneOf returns a kind that accepts one of the given lower-case words, in any case.
func oneOf(words ...string) kind[string] {
	all := strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
	return kind[string]{unit: "WORD", want: all, read: func(s string) (string, bool) {
		s = strings.ToLower(s)
		return s, slices.Contains(words, s)
	}}
}

// pathOf returns a kind for the name of a file or folder, which [textfile.Path] parses.
func pathOf(unit, want string, fits func(string) bool) kind[string] {
	return kind[string]{
		unit: unit, want: want,
		read:    func(s string) (string, bool) { path, err := textfile.Path(s); return path, err == nil && fits(path) },
		explain: func(s string) error { _, err := textfile.Path(s); return err },
	}
}

// matches returns a function that tests a whole string against pattern. It compiles the pattern on
// first use, because a starting Lambda function needs only a few of them.
func matches(pattern string) func(string) bool {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:` + pattern + `)$`) })
	return func(s string) bool { return compiled().MatchString(s) }
}

func readNetwork(s string) (netip.Prefix, bool) {
	if p, err := netip.ParsePrefix(s); err == nil {
		return p.Masked(), true
	}
	a, err := netip.ParseAddr(s)
	a = a.Unmap()
	return netip.PrefixFrom(a, a.BitLen()), err == nil && a.Zone() == ""
}

func isAddress(s string) bool {
	host, port, err := net.SplitHostPort(s)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	return err == nil && !strings.ContainsFunc(host, unicode.IsSpace)
}

func isNonEmpty(s string) bool { return strings.TrimSpace(s) != "" }

func isURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil && u.RawQuery == "" && u.Fragment == "" &&
		strings.Count(s, "://") == 1 && !strings.HasSuffix(s, " ") // not two URLs of a list
}
