//go:build long

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/harness"

	"blindpost/shared/client/skald"
	"blindpost/shared/standalone"
)

// A release is killed with messages of Skald and Agentknock waiting, and this binary delivers them.
func TestCompatDatabase(t *testing.T) {
	eachUpgrade(t, sinceFirst, func(t *testing.T, _ release, old, now string) {
		wantNone(t, databaseBreaks(t, old, now, func(*site) {}))
	})
}

// A host bills by the label, the generation and the total of messages, so an upgrade must change none of them.
func TestCompatDatabaseKeepsTheTotals(t *testing.T) {
	eachUpgrade(t, sinceTotals, func(t *testing.T, _ release, old, now string) {
		s := newSite(t)
		wantNone(t, breaksOf(t, func(t testing.TB) {
			id := "skald/" + agent.Namespace().Hex()
			billed := func(binary string) []string {
				list := execute(s.dir, nil, binary, "admin", "list", "--json", "--data-dir", s.dir).stdout
				return captures(`("(?:label|generation|messages_total)": ?[^,}\s]+)`, list)
			}
			s.serve(t, old, "--admitted", id)
			execute(s.dir, nil, old, "admin", "admit", id, "--label", "bakery", "--data-dir", s.dir)
			s.peers(t).skaldBefore()
			before := billed(old)
			s.stop(os.Kill)
			s.serve(t, now, "--admitted", id)
			if after := billed(now); len(before) != 3 || !slices.Equal(after, before) {
				t.Errorf("admin list had %q, and has %q, want the same label, generation and total", before, after)
			}
		}))
	})
}

func TestCompatDatabasePlanted(t *testing.T) {
	t.Parallel()
	now := current.binary(t)
	loseMessages := func(s *site) {
		execute(s.dir, nil, now, "admin", "purge", agent.Namespace().Hex(), "--yes", "--data-dir", s.dir)
	}
	wantBreaks(t, databaseBreaks(t, now, now, loseMessages), `phone and agent hear "34"`)
}

func databaseBreaks(t *testing.T, old, now string, plant func(*site)) []string {
	s := newSite(t)
	return breaksOf(t, func(t testing.TB) {
		p := s.peers(t)
		s.serve(t, old)
		p.skaldBefore()
		p.knockBefore()
		s.stop(os.Kill)
		s.serve(t, now)
		plant(s)
		p.skaldAfter()
		p.knockAfter()
	})
}

// The folders, files and settings that the newest release put up with are still taken.
func TestCompatTolerance(t *testing.T) {
	old, now := binaries(t, newest)
	cases := map[string]func(t testing.TB, s *site, binary string){
		"a data folder of mode 0777": func(t testing.TB, s *site, binary string) {
			check(os.Chmod(s.dir, 0o777))
			s.serve(t, binary)
		},
		"a database with a second hard link": func(t testing.TB, s *site, binary string) {
			s.serve(t, binary)
			check(os.Link(filepath.Join(s.dir, standalone.DatabaseFile), filepath.Join(s.dir, "link")))
			s.serve(t, binary)
		},
		"a state file in a folder of mode 0777": func(t testing.TB, s *site, binary string) {
			s.serve(t, binary)
			dir := t.TempDir()
			check(os.Chmod(dir, 0o777))
			startChat(t, s, binary, "agent", dir).Line("Connected.")
		},
		"--connections-per-ip 0 and 110 sockets of one address": func(t testing.TB, s *site, binary string) {
			s.serve(t, binary)
			p := s.peers(t)
			for range 110 {
				t.Cleanup(must(skald.Dial(p.ctx, p.relay.URL, skald.DialOptions{TLSConfig: p.relay.TLS})).Abort)
			}
		},
	}
	for name, scenario := range cases {
		try := func(binary string) []string {
			s := newSite(t)
			return breaksOf(t, func(t testing.TB) { scenario(t, s, binary) })
		}
		if breaks := try(now); breaks != nil && try(old) == nil {
			t.Errorf("%s: %s", name, breaks)
		}
	}
}

// versions are the binaries of the three parties of Skald.
type versions struct{ relay, agent, client string }

// Today's agent and client go on with the state files of a release.
func TestCompatStoredChat(t *testing.T) {
	eachUpgrade(t, sinceFirst, func(t *testing.T, _ release, old, now string) {
		wantNone(t, chatBreaks(t, []versions{{old, old, old}, {now, now, now}}))
	})
}

// Relay, agent and client are upgraded one by one, in several orders, and keep their files.
func TestCompatSkald(t *testing.T) {
	old, now := binaries(t, newest)
	for name, steps := range map[string][]versions{
		"relay first":              {{old, old, old}, {now, old, old}, {now, now, old}, {now, now, now}},
		"relay last":               {{old, old, old}, {old, old, now}, {old, now, now}, {now, now, now}},
		"new client for old agent": {{now, old, now}},
		"old client for new agent": {{old, now, old}},
	} {
		for _, b := range chatBreaks(t, steps) {
			t.Errorf("%s: %s", name, b)
		}
	}
}

func TestCompatSkaldPlanted(t *testing.T) {
	t.Parallel()
	now, forgetful := current.binary(t), planted(t, `rm "$HOME/client.json"; exec </dev/null`)
	wantBreaks(t, chatBreaks(t, []versions{{now, now, now}, {now, now, forgetful}}), `without printing "agent: waiting 0"`)
}

// Skald's published relay acknowledges nothing, and v0.1.0 plays it here. A script is told so, and still learns of a
// full mailbox.
func TestCompatSkaldWithoutAcknowledgements(t *testing.T) {
	_, now := binaries(t, newest)
	s, dir := newSite(t), t.TempDir()
	s.serve(t, releaseOf("v0.1.0").checkout(t).binary(t), "--mailbox-cap", "4")
	wantNone(t, breaksOf(t, func(t testing.TB) {
		a := startChat(t, s, now, "agent", dir, "--yes")
		c := startChat(t, s, now, "client", dir, "--pair", a.Line(`{"v":1,`))
		a.Line("is called")
		quit(c)
		a.Line("is away.")
		quit(a)
		for _, run := range []struct {
			says  string
			fails bool
		}{{"3 messages sent, unconfirmed", false}, {"mailbox at the relay is full", true}} {
			a = startChat(t, s, now, "agent", dir)
			a.Enter("1\n2\n3")
			a.CloseInput()
			a.Line(run.says)
			if status := a.Wait(); (status != 0) != run.fails || strings.Contains(a.Output.String(), "keeps this") {
				t.Errorf("status %d from %v", status, a)
			}
		}
	}))
}

// chatBreaks pairs in the first step. In each, a message goes either way, and one waits for the next step.
func chatBreaks(t *testing.T, steps []versions) []string {
	s, dir := newSite(t), t.TempDir()
	return breaksOf(t, func(t testing.TB) {
		for i, v := range steps {
			if i == 0 || v.relay != steps[i-1].relay {
				s.serve(t, v.relay)
			}
			a := startChat(t, s, v.agent, "agent", dir, "--yes")
			var c *harness.Process
			if i == 0 {
				c = startChat(t, s, v.client, "client", dir, "--name", "phone", "--pair", a.Line(`{"v":1,`))
				a.Line(`is called "phone"`)
			} else {
				a.Line("Connected.")
				c = startChat(t, s, v.client, "client", dir, "--name", "phone")
				c.Line(fmt.Sprint("agent: waiting ", i-1))
			}
			c.Enter(fmt.Sprint("question ", i))
			a.Line(fmt.Sprint("(phone): question ", i))
			a.Enter(fmt.Sprint("answer ", i))
			c.Line(fmt.Sprint("agent: answer ", i))
			quit(c)
			a.Line("is away.")
			a.Enter(fmt.Sprint("waiting ", i))
			a.Line("is away: ")
			quit(a)
		}
	})
}

// startChat starts `blindpost agent` or `client`.
func startChat(t testing.TB, s *site, binary, role, dir string, flags ...string) *harness.Process {
	args := []string{role, "--relay", "wss://" + s.address + "/v1/ws", "--ca", s.cert.Cert, "--state", filepath.Join(dir, role+".json")}
	return harness.StartMerged(t, command(dir, nil, binary, append(args, flags...)...))
}

func quit(chat *harness.Process) {
	chat.Enter("/quit")
	chat.Ends(0, "Bye.")
}

// A program with the Agentknock and Aelos clients of the newest release talks to this relay. Compiled against this
// tree, it talks to the relay of the release.
func TestCompatClients(t *testing.T) {
	old := only(t, newest)
	wantNone(t, clientBreaks(t, old.program(t, "clients"), current.binary(t)))
	wantNone(t, clientBreaks(t, current.program(t, "clients"), old.binary(t)))
}

func TestCompatClientsPlanted(t *testing.T) {
	t.Parallel()
	old := newest.checkout(t)
	strict := planted(t, `set -- "$@" --admission aelos=list`)
	wantBreaks(t, clientBreaks(t, old.program(t, "clients"), strict), "main.watch")
}

func clientBreaks(t *testing.T, program, relay string) []string {
	s := newSite(t)
	s.serve(t, relay)
	if o := execute(t.TempDir(), nil, program, "wss://"+s.address, s.cert.Cert, aelosSecret); o.status != 0 {
		return []string{fmt.Sprintf("%s with %s: %s", program, relay, o)}
	}
	return nil
}
