package settings

import (
	"slices"
	"strings"
)

// The modes of the Admission setting.
const (
	AdmissionOpen = "open"
	AdmissionAsk  = "ask"
	AdmissionList = "list"
)

var (
	admissions = withoutContradiction(listOf("MODES", "open, ask or list, for one protocol as in skald=ask, separated by commas", readMode))
	ids        = listOf("IDS", "ids such as skald/ and 64 hexadecimal digits, separated by commas", func(s string) (string, bool) {
		s = NormalizeID(s)
		return s, IsID(s) && !(strings.HasPrefix(s, "aelos/") && holdsSecondID(s))
	})
	// The name of an organisation may have any of these separators.
	holdsSecondID = matches(`(?i).*[\s\p{Z};|:+，、]["']?(?:skald|agentknock|aelos)/.*`)

	// IsID reports whether a string is a valid id for admission.
	IsID = matches(`(skald/[0-9a-f]{64}|agentknock/[0-9A-Z]{26}|aelos/[^\p{Cc}]{1,200})`)
)

// NormalizeID returns an id, or the beginning of one, in the case that the relay uses. The
// name of an Aelos organisation is case-sensitive and stays as it is.
func NormalizeID(id string) string {
	protocol, rest, found := strings.Cut(id, "/")
	switch protocol = strings.ToLower(protocol); {
	case found && protocol == "skald":
		return "skald/" + strings.ToLower(rest)
	case found && protocol == "agentknock":
		return "agentknock/" + strings.ToUpper(rest)
	case found && protocol == "aelos":
		return "aelos/" + rest
	}
	return id
}

func readMode(s string) (string, bool) {
	s = strings.ToLower(s)
	isMode := func(mode string) bool {
		return slices.Contains([]string{AdmissionOpen, AdmissionAsk, AdmissionList}, mode)
	}
	protocol, mode, found := strings.Cut(s, "=")
	if !found {
		return s, isMode(s)
	}
	protocol = strings.TrimSpace(protocol)
	mode = strings.TrimSpace(mode)
	return protocol + "=" + mode, isMode(mode) && slices.Contains([]string{"skald", "agentknock", "aelos"}, protocol)
}

// withoutContradiction refuses two modes for one protocol, or for all: "list,open" would
// admit anybody.
func withoutContradiction(k kind[[]string]) kind[[]string] {
	read := k.read
	k.want += "; each protocol can have only one mode"
	k.read = func(text string) ([]string, bool) {
		modes, ok := read(text)
		said := map[string]string{}
		for _, mode := range modes {
			protocol := mode[:strings.Index(mode, "=")+1]
			ok = ok && (said[protocol] == "" || said[protocol] == mode)
			said[protocol] = mode
		}
		return modes, ok
	}
	return k
}
