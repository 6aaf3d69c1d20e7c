package harness

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"blindpost/internal/app/card"
	"blindpost/internal/app/passkey/passkeytest"
	"blindpost/shared/client/skald"
)

// This file implements the script command "phone NAME VERB ...", whose verbs doc.go lists.

// scriptPhone is a phone of a script: a simulated [Phone], or a `blindpost client` process if Versions.Phone is set.
type scriptPhone struct {
	*Phone
	client       *client
	lastAnswer   string
	introduction *Introduction // the one that it has accepted last
}

func (w *world) phone(args []string) {
	name := args[0]
	verb := args[1]
	args = args[2:]
	if w.negated && verb != "notified" {
		w.Fatalf("only notified can be negated")
	}
	switch verb {
	case "pair":
		w.pair(name, args)
	case "scan":
		command := w.process(w.argument(args, 0))
		if w.phones[name] == nil {
			w.newPhone(name, args[1:])
		}
		w.phones[name].Scan(command)
	case "use":
		response := w.ts.ReadFile("stdout")
		if w.phones[name] == nil {
			w.newPhone(name, args)
		}
		w.phones[name].Use(response)
	default:
		if p := w.knownPhone(name); p.client != nil {
			if w.negated {
				w.Fatalf("blindpost client cannot tell what has not arrived")
			}
			p.client.act(verb, args)
		} else {
			w.act(p, verb, args)
		}
	}
}

func (w *world) knownPhone(name string) *scriptPhone {
	p := w.phones[name]
	if p == nil {
		w.Fatalf("there is no phone %s", name)
	}
	return p
}

func (w *world) argument(args []string, i int) string {
	if i >= len(args) {
		w.Fatalf("an argument is missing: see the documentation of package harness")
	}
	return args[i]
}

// newPhone also returns the arguments behind the options.
func (w *world) newPhone(name string, args []string) (*Phone, []string) {
	o := PhoneOptions{Name: name, TLS: &tls.Config{RootCAs: w.cert.Roots}, AsksAgain: w.versions.Lambda != ""}
	flags := flag.NewFlagSet("phone", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.BoolVar(&o.List, "list", false, "")
	flags.BoolVar(&o.Bare, "bare", false, "")
	without := flags.String("without", "", "")
	noPush := flags.Bool("no-push", false, "")
	noHello := flags.Bool("no-hello", false, "")
	check(w, flags.Parse(args))
	if *noHello {
		o.Name = ""
	}
	o.Without = strings.Split(*without, ",")
	if !*noPush {
		o.Subscription = w.pushes.Subscribe(name)
	}
	p := NewPhone(w, o)
	w.phones[name] = &scriptPhone{Phone: p}
	return p, flags.Args()
}

func (w *world) pair(name string, args []string) {
	p, flags := w.newPhone(name, args)
	pair := []string{w.versions.Daemon, "pair", "--yes", "--name", name, "--computer", w.ts.Getenv("COMPUTER")}
	if !slices.Contains(flags, "--relay") {
		pair = append(pair, "--relay", w.ts.Getenv("RELAY"), "--ca", w.cert.Cert)
	}
	command := Start(w, w.command(append(pair, flags...)...))
	if w.versions.Phone == "" {
		p.Pair(command)
	} else {
		w.phones[name].client = w.pairClient(name, command)
	}
	if w.versions.Daemon != w.versions.Command && w.holder == nil {
		w.holdDaemon(name)
	}
	w.print(command.Stdout.String())
	_, _ = w.ts.Stderr().Write(command.Stderr.Bytes())
}

// holdDaemon keeps a request open for the rest of the script. Otherwise the next command would replace the idle
// background process, because that is of another version.
func (w *world) holdDaemon(phone string) {
	const title = "Does the background process stay?"
	w.holder = Start(w, w.command(w.versions.Daemon, "ask", title))
	w.phone([]string{phone, "shows", title})
	w.Cleanup(func() {
		if w.holder.Ended() {
			w.Errorf("the background process was not kept by %v", w.holder)
		}
	})
}

func (w *world) act(p *scriptPhone, verb string, args []string) {
	if response, ok := w.response(verb, args); ok {
		w.lastRequest = p.Request(args[0])
		p.lastAnswer = p.Respond(w.lastRequest, response)
		return
	}
	switch verb {
	case "sleep":
		p.Sleep()
	case "wake":
		p.Wake()
	case "revoked":
		ctx, cancel := context.WithTimeout(w.Context(), Patience)
		defer cancel()
		if err := p.Client.Run(ctx); !errors.Is(err, skald.ErrRevoked) {
			w.Fatalf("the phone was not told that it is revoked: %v", err)
		}
	case "shows":
		w.shows(p.Request(w.argument(args, 0)), args[1:])
	case "enrol":
		key := w.passkey(p, args)
		p.lastAnswer = p.Enrol(p.Request(args[0]), key)
		w.print(key.Key().Digits() + "\n")
	case "sign":
		key := w.passkey(p, args)
		p.lastAnswer = p.Sign(p.Request(args[0]), key)
	case "accept":
		var known []*Phone
		for _, name := range args[min(1, len(args)):] {
			known = append(known, w.knownPhone(name).Phone)
		}
		p.introduction = p.AcceptIntroduction(p.Request(w.argument(args, 0)), known...)
	case "joins":
		w.joins(p)
	case "again":
		response, ok := w.response(w.argument(args, 0), args)
		if !ok {
			w.Fatalf("%s is no answer", args[0])
		}
		p.lastAnswer = p.Respond(w.lastRequest, response)
	case "send":
		p.lastAnswer = p.Send(skald.Kind(w.argument(args, 0)), json.RawMessage(w.argument(args, 1)))
	case "receives":
		w.receives(p.NextMessage(), args)
	case "hears":
		p.Hears(p.lastAnswer, w.argument(args, 0))
	case "digits":
		digits, _ := p.Client.Fingerprint()
		w.print(digits.String() + "\n")
	case "empty":
		p.AwaitCount(0)
	case "notified":
		w.notified(p, strings.Join(args, " "))
	case "lost":
		want := w.number(w.argument(args, 0))
		p.eventually(fmt.Sprint(want, " lost notifications"), func() bool { return p.Lost() == want })
		w.settle(p)
		if got := p.Lost(); got != want {
			w.Fatalf("the phone counts %d notifications as lost, want %d", got, want)
		}
	case "pushed":
		w.pushes.Await(p.options.Name)
	default:
		w.Fatalf("a phone cannot %s", verb)
	}
}

// joins pairs a phone with the computers of its introduction, and prints the names of the new pairings.
func (w *world) joins(p *scriptPhone) {
	in := p.introduction
	if in == nil {
		w.Fatalf("the phone has accepted no introduction")
	}
	var names strings.Builder
	for _, pairing := range in.Present() {
		name := p.options.Name + "@" + in.hosts[slices.Index(in.Pairings, pairing)].Name
		w.phones[name] = &scriptPhone{Phone: pairing}
		pairing.Wake()
		names.WriteString(name + "\n")
	}
	w.print(names.String())
}

// response reads a verb that answers the request whose title is its first argument.
func (w *world) response(verb string, args []string) (r card.Response, ok bool) {
	switch verb {
	case "approve":
		r.Yes = true
	case "reject":
		r.Text = strings.Join(args[min(1, len(args)):], " ")
	case "answer":
		r.Yes = true
		r.Text = w.argument(args, 1)
	case "respond":
		check(w, json.Unmarshal([]byte(w.argument(args, 1)), &r))
	default:
		return r, false
	}
	w.argument(args, 0)
	return r, true
}

func (w *world) passkey(p *scriptPhone, args []string) passkeytest.Authenticator {
	w.argument(args, 0)
	if len(args) > 1 {
		p = w.knownPhone(args[1])
	}
	return p.Passkey
}

func (w *world) shows(r Request, texts []string) {
	w.lastRequest = r
	w.print(r.Body + "\n")
	for _, text := range texts {
		if !hasText(r.Body, text) {
			w.Fatalf("the request lacks %q", text)
		}
	}
}

func (w *world) receives(m skald.Message, args []string) {
	if kind := w.argument(args, 0); string(m.Payload.Kind) != kind {
		w.Fatalf("the phone has received the kind %q, want %q", m.Payload.Kind, kind)
	}
	if len(args) > 1 && !Includes(string(m.Payload.Body), args[1]) {
		w.Fatalf("the phone has received %.1000s, which does not include %s", m.Payload.Body, args[1])
	}
	w.print(string(m.Payload.Body) + "\n")
}

func (w *world) notified(p *scriptPhone, text string) {
	if w.negated {
		w.settle(p)
		if unread := p.unread(); len(unread) > 0 {
			w.Fatalf("the phone has the notification %.1000s", unread[0].JSON)
		}
		return
	}
	n := p.NextNote()
	w.print(n.JSON + "\n")
	if !hasText(n.JSON, text) {
		w.Fatalf("the notification lacks %q", text)
	}
}

// hasText reports whether a string in a JSON document contains a text.
func hasText(document, text string) bool {
	decoder := json.NewDecoder(strings.NewReader(document))
	for {
		token, err := decoder.Token()
		if err != nil {
			return false
		}
		if s, ok := token.(string); ok && strings.Contains(s, text) {
			return true
		}
	}
}
