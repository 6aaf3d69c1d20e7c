package introduce

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/internal/shellquote"
)

// This file removes phones from a host, a computer named by --ssh or --via, that runs v0.5.0. That release lists its
// introduced phones only in reply to a join, the request to connect to our relay. It removes a phone only by name, with
// `blindpost phones remove`.

// listPhonesOfOldHost gets the description of a host of v0.5.0. A join would configure a host that has no relay, so
// `blindpost status` first checks that it has one.
func (in *introducer) listPhonesOfOldHost(ctx context.Context, h *host) error {
	var status struct {
		Relay    string
		Problems []daemon.Warning
	}
	stdout, _, err := in.runOnHost(ctx, h, "status", "--json", "--timeout=1s") // it exits with 1 if nothing would ring
	start := strings.Index(stdout, `{"rings":`)                                // a login may print other text first
	if start < 0 || json.NewDecoder(strings.NewReader(stdout[start:])).Decode(&status) != nil {
		return cmp.Or(err, errUnreadable)
	}
	if status.Relay == "" {
		if len(status.Problems) > 0 && status.Problems[0].Problem != "no_phone" {
			return errors.New(status.Problems[0].Text)
		}
		return nil
	}
	r, err := in.askToJoin(ctx, h)
	if err == nil {
		err = in.takeDescription(h, r)
	}
	if err != nil {
		return fmt.Errorf("it has v0.5.0, which needs the relay for this: %w", err)
	}
	return nil
}

// removeFromOldHost removes phones by the names that they have on the host now. It ends the host's process.
func (in *introducer) removeFromOldHost(ctx context.Context, h *host, phones []daemon.HostPhone) error {
	defer in.disconnect(h)
	if err := in.refresh(ctx, h); err != nil {
		return err
	}
	// A name passes to another phone only in a pairing, and a host allows one pairing at a time. A window for keys that
	// nobody has therefore keeps the names as they are, however long the next login takes.
	placeholder := daemon.Introduction{IntroducerID: in.id}
	_, _ = rand.Read(placeholder.Key[:]) // it never fails
	if _, err := in.openWindow(ctx, h, placeholder); err != nil {
		return err
	}
	for _, p := range phones {
		if present := h.Phone(p.Key); present != nil {
			if err := in.removeByName(ctx, h, *present); err != nil {
				return err
			}
		}
	}
	return nil
}

func (in *introducer) removeByName(ctx context.Context, h *host, phone daemon.HostPhone) error {
	isAmbiguous := slices.ContainsFunc(h.Phones, func(p daemon.HostPhone) bool { return p.Name == phone.Name && p.Key != phone.Key })
	word, isSafe := in.quoteForHost(ctx, h, phone.Name)
	if isAmbiguous || !isSafe {
		return fmt.Errorf("it has v0.5.0, and the phone's name there, %q, cannot be passed to it safely: upgrade it, and run this again", phone.Name)
	}
	stdout, _, err := in.runOnHost(ctx, h, "phones", "remove", "--json", "--", word)
	if err != nil || !strings.Contains(stdout, `{"removed":`) {
		return cmp.Or(err, errUnreadable)
	}
	after := h.Host
	after.Phones = slices.DeleteFunc(slices.Clone(h.Phones), func(p daemon.HostPhone) bool { return p.Key == phone.Key })
	after.FormerPhones = append(after.FormerPhones, phone.KeyAtIntroducer)
	h.update(after)
	return nil
}

// quoteForHost returns the argument that arrives at the host's blindpost as this name. The command of --via may pass
// its arguments through any number of shells, and a phone chooses its own name. So a fixed text is sent first, which
// blindpost quotes in its usage error.
func (in *introducer) quoteForHost(ctx context.Context, h *host, name string) (word string, isSafe bool) {
	const probe = "quoting probe"
	needsQuotes := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-._", r)
	}
	if !strings.ContainsFunc(name, needsQuotes) {
		return name, true
	}
	_, stderr, _ := in.runOnHost(ctx, h, "status", shellquote.Word(probe))
	if strings.Contains(stderr, strconv.Quote(shellquote.Word(probe))) {
		return name, true // no shell has read it
	}
	hasOneShell := strings.Contains(stderr, strconv.Quote(probe))
	// tcsh and fish give these characters a meaning even within single quotes.
	return shellquote.Word(name), hasOneShell && !strings.ContainsAny(name, "!\\\n")
}

// runOnHost logs in again, runs another command on the host's state, and returns the end of its output.
func (in *introducer) runOnHost(ctx context.Context, h *host, command string, args ...string) (stdout, stderr string, _ error) {
	ctx, cancel := context.WithTimeoutCause(ctx, loginWait, errSilent)
	defer cancel()
	words := slices.Concat(h.program, h.arguments(command, args))
	cmd := exec.CommandContext(ctx, words[0], words[1:]...) //nolint:gosec // the user has named it, and no local shell reads it
	cmd.Env = in.Env.ChildEnviron()
	output := tail{limit: maxLine}
	diagnostics := tail{limit: maxDiagnostics}
	cmd.Stdout = &output
	cmd.Stderr = &diagnostics
	cmd.WaitDelay = endWait
	err := cmd.Run()
	if err != nil {
		err = cmp.Or(context.Cause(ctx), errors.New(cmp.Or(lastLine(diagnostics.String()), err.Error())))
	}
	return output.String(), diagnostics.String(), err
}
