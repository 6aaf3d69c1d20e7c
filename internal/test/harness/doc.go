// Package harness tests the commands from outside. It has one launcher ([Process]), one phone ([Phone]), and the
// commands that scripts have besides those of github.com/rogpeppe/go-internal/testscript. Only tests and benchmarks
// import it.
//
// # Scripts
//
// A script begins on a computer with an empty home, no relay and no phone. Its blindpost is the one under test. Each
// command that waits gives up after [Patience]. Scripts of releases use these commands too, so their meaning must not
// change.
//
// Programs:
//
//	exits STATUS PROGRAM ARGS...        exec, with an exact exit status
//	json WANT                           stdout is one line of JSON that includes WANT; see [Includes]
//	keep VARIABLE [PATTERN]             store stdout in a variable, or the last group of its match
//	until PATTERN PROGRAM ARGS...       repeat a program until its output matches
//	start NAME [<FILE] PROGRAM ARGS...  start a program; without FILE its input stays open
//	await NAME PATTERN                  wait for its next match, whose last group becomes stdout
//	type NAME [LINE]                    give it a line of input, or without one the end of its input
//	signal NAME INT|TERM|KILL           send it a signal
//	ends NAME STATUS                    wait for its end; its output becomes stdout and stderr
//	pause PID                           suspend any process with SIGSTOP; see [Pause]
//	resume PID                          let it continue, as the end of the script does
//	computer NAME                       go on at another computer; the first is called desk
//	upgrade                             in the compatibility check, replace the release by today's binary
//	crash                               kill this computer's background process
//	picture FILE WIDTH HEIGHT           generate a photo (.jpg), a screenshot (.png) or an animation (.apng)
//
// A started `blindpost agent --json`:
//
//	call NAME METHOD [PARAMS]           make a call, and wait for its response, which becomes stdout
//	repeat NAME METHOD WANT             make a call without parameters until its response includes WANT
//	request NAME METHOD [PARAMS]        make a call without waiting
//	response NAME                       wait for the response to the oldest request; it becomes stdout
//	event NAME WANT                     fetch events until one includes WANT, and skip no message; it becomes stdout
//	ack NAME                            acknowledge the message that was fetched last
//
// HTTP, to loopback only. The client trusts $CA and follows no redirect. The answer's body becomes stdout, and its
// headers become stderr.
//
//	http STATUS METHOD URL ['NAME: VALUE'...] [=TEXT | <FILE]   one request, with an exact status
//
// Relays. The first one sets $RELAY (its URL), $RELAY_DATA (its folder), $RELAY_LOG and $CA. Another has a name, as in
// "relay @other stop", and sets $OTHER, $OTHER_DATA and $OTHER_LOG.
//
//	relay [FLAGS OF serve]              start a relay that admits anybody, without limits for each address
//	relay -private [FLAGS OF serve]     the same, but admission has its default, or is what a settings file says
//	relay -clock [-unlimited]           start one whose time the script controls; -unlimited lifts the rate limits
//	relay -clock -strict                the same, with a limit of 10 commands a minute for a connection
//	relay pass DURATION                 advance its clock, with a sweep for each minute
//	relay stop | kill                   end it in good order, or kill it
//	relay start [FLAGS | -clock]        start it again, with the flags from before unless there are others
//	push STATUS                         let the push service answer with this HTTP status from now on, or with 0 never
//
// In `make test-scripts-lambda` each relay is a [Lambda]. Its flags must be settings of the functions, its folder stays
// empty, and stop and kill make it unreachable. $RELAY_APP is the web app's address.
//
// Phones. A TITLE is the beginning of a request's title, and a command waits until the phone shows that request.
//
//	phone NAME pair [OPTIONS] [-- FLAGS OF pair]   pair a new phone with this computer, and connect it
//	phone NAME scan PROGRAM [OPTIONS]              let a phone use the link that a started program prints next
//	phone NAME use [OPTIONS]                       let a phone use the code in stdout, which is the response to pair
//	phone NAME digits                              the digits of its pairing become stdout
//	phone NAME sleep | wake                        disconnect or connect
//	phone NAME revoked                             a sleeping phone connects, and learns that it was removed
//	phone NAME shows TITLE [TEXT...]               the request has these texts; its card becomes stdout
//	phone NAME approve TITLE
//	phone NAME reject TITLE [REASON]
//	phone NAME answer TITLE TEXT
//	phone NAME respond TITLE JSON                  any response of docs/spec/cards.md
//	phone NAME again approve|reject|answer [TEXT]  answer the request that any phone has shown or answered last
//	phone NAME send KIND JSON                      any stored message, which counts as the phone's last answer
//	phone NAME receives KIND [JSON]                the next message has this kind, and its body includes JSON
//	phone NAME enrol TITLE [OWNER]                 a yes with this phone's passkey, or OWNER's; its digits become stdout
//	phone NAME sign TITLE [OWNER]                  a yes that this passkey has signed
//	phone NAME accept TITLE [PHONE...]             a yes to an introduction; it claims the pairings of these phones
//	phone NAME joins                               use the tokens; each new pairing is a phone NAME@HOST, and stdout
//	phone NAME hears OUTCOME                       wait for this outcome of the phone's last answer
//	phone NAME empty                               wait until the phone shows no request
//	phone NAME notified [TEXT]                     the next notification or alarm has TEXT; its JSON becomes stdout
//	! phone NAME notified                          none has come that the script has not read
//	phone NAME lost COUNT                          wait until the phone counts so many notifications as lost
//	phone NAME pushed                              wait for the next push to this phone
//
// The commands empty, lost and "! notified" also wait for whatever is on its way to the phone, which must be awake.
// See [Phone.Settle].
//
// The OPTIONS are -list for a Skald app, -without=FEATURE,FEATURE for an older web app, -no-push,
// -no-hello for a phone whose hello the script sends, and -bare for one that sends nothing by itself.
//
// The condition [before:VERSION] holds if a part under test is of an older release, and [lambda] if relays are local stacks.
package harness

import (
	"testing"
	"time"
)

// Patience bounds each wait. Only a test that fails waits so long.
const Patience = 2 * time.Minute

// Eventually waits until a condition holds.
func Eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	if !poll(Patience, holds) {
		t.Fatalf("timed out waiting for %s", what)
	}
}

func poll(patience time.Duration, holds func() bool) bool {
	deadline := time.Now().Add(patience)
	for pause := time.Millisecond; !holds(); pause = min(2*pause, 20*time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}
