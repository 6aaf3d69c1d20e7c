package admin

import (
	"strings"
	"testing"

	"blindpost/shared/relay/admin"
)

func TestALabelThatIsGoneNeverNamesAStranger(t *testing.T) {
	for _, label := range []string{"1617", "16170042"} {
		r := startRelay(t, nil, "admission=ask")
		customer := skaldID("ab")
		stranger := skaldID(label + "ff")
		r.group(customer)
		r.group(stranger)
		r.want(0, "done", "admit", customer, "--label", label)
		r.want(0, customer+" ("+label+")", "show", label)
		r.want(0, customer+": done", "forget", label, "--yes")
		for _, command := range [][]string{{"forget", label}, {"purge", label}, {"revoke", label, "agent"}} {
			r.want(1, "unknown", append(command, "--yes")...)
		}
		r.want(0, stranger, "list")
	}
}

func TestAnIDWithoutItsProtocolIsNeverReadAsALabel(t *testing.T) {
	r := startRelay(t, nil, "admission=ask")
	connected, successor := skaldID("ab"), skaldID("cd")
	r.group(connected)
	for _, old := range []string{connected, skaldID("ef"), "agentknock/" + strings.Repeat("A", 26)} {
		_, bare, _ := strings.Cut(old, "/")
		for _, typed := range []string{strings.ToLower(bare), strings.ToUpper(bare)} {
			r.want(0, "done", "admit", old)
			r.want(0, "done", "admit", successor, "--label", typed)
			r.want(0, old+": done", "forget", typed, "--yes")
			r.wantCode(admin.CodeUnknownID, "forget", typed, "--yes")
			r.want(0, successor+" ("+typed+")", "show", successor)
		}
	}
}

func TestAPrefixNeedsEightCharactersOrItsProtocol(t *testing.T) {
	r := startRelay(t, nil, "admission=ask")
	id := skaldID("3fa9c2d1")
	r.group(id)
	for _, command := range []string{"show", "trail", "admit", "quota", "disconnect", "suspend", "resume", "purge", "forget"} {
		r.want(1, "a prefix must have 8 characters", command, "3fa9c2d")
	}
	for _, typed := range []string{"3fa9c2d1", "3FA9C2D1", "skald/3"} {
		r.want(0, id, "show", typed)
		r.want(2, "forget "+id, "forget", typed)
	}
	r.want(1, "must begin with its protocol", "purge", "3fa9c2d1", "--yes")
	r.want(0, id, "purge", "skald/3", "--yes")
	r.want(0, id, "purge", id[len("skald/"):], "--yes")

	r.requestAdmission(skaldID("cafe"))
	r.want(1, "a prefix must have 8 characters", "admit", "cafe")
	r.want(0, skaldID("cafe")+": done", "admit", "cafe0000")
}

// A script may give --yes to every command, and not only to those that would ask.
func TestWithYesEveryCommandRefusesAPrefixWithoutItsProtocol(t *testing.T) {
	r := startRelay(t, nil, "admission=ask")
	id := skaldID("16170042")
	r.group(id)
	r.want(0, "done", "admit", id, "--label", "cafe0000")
	for _, command := range []string{"show", "admit", "quota", "disconnect", "suspend", "resume"} {
		r.want(1, "must begin with its protocol", command, "16170042", "--yes")
		for _, typed := range []string{"skald/1617", id[len("skald/"):], "cafe0000"} {
			r.want(0, id, command, typed, "--yes")
		}
	}

	r.requestAdmission(skaldID("cafe"))
	r.requestAdmission(skaldID("beef"))
	r.requestAdmission("aelos/acme")
	r.requestAdmission("aelos/acme-marine")
	r.want(0, id+": done", "admit", "cafe0000", "--yes")
	r.want(1, "must begin with its protocol", "admit", "beef0000", "--yes")
	r.want(0, skaldID("beef")+": done", "admit", "skald/beef", "--yes")
	r.want(0, "aelos/acme: done", "admit", "acme", "--yes")
	r.want(0, "", "quota", "--yes")
}
