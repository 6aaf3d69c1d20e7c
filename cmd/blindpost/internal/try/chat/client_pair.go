package chat

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/util/textfile"
	"blindpost/shared/client/skald"
)

// maxCodeLines bounds over how many lines a pasted pairing code may be broken.
const maxCodeLines = 40

// pair pairs with the agent of a pairing code: the one given with --pair, or the
// one that is entered. ok is false if the command ends here, with status.
func (c *clientChat) pair(ctx context.Context, given string) (status int, ok bool) {
	if given != "" && given != "-" {
		qr, err := readCode(given)
		if err == nil {
			err = c.pairWith(ctx, qr)
		}
		if err != nil {
			c.screen.Warn("Not paired: %s.", dial.Explain(err))
			return 1, false
		}
		return 0, true
	}
	c.screen.Note("\nTo pair, paste the line that `blindpost agent` shows below its QR code:")
	for {
		c.screen.Ready()
		qr, err := c.enteredCode(ctx)
		if errors.Is(err, errNoCode) {
			c.screen.Note("Not paired.")
			return 1, false
		}
		if err == nil {
			err = c.pairWith(ctx, qr)
		}
		if err == nil {
			return 0, true
		}
		if ctx.Err() != nil {
			return 1, false
		}
		c.screen.Warn("Not paired: %s. Paste another code:", dial.Explain(err))
	}
}

// readCode reads a pairing code from an argument, or from the file it names.
func readCode(given string) (skald.PairingQR, error) {
	name, isFile := strings.CutPrefix(given, "@")
	if !isFile {
		return parseCode(given)
	}
	doc, err := textfile.Read(name, textfile.MaxPasted)
	if err != nil {
		return skald.PairingQR{}, fmt.Errorf("failed to read pairing code: %w", err)
	}
	return parseCode(string(doc))
}

// parseCode reads a pairing code, or a link with one.
func parseCode(text string) (skald.PairingQR, error) {
	qr, _, err := skald.ParsePairingLink(text)
	return qr, err
}

// errNoCode reports that the user has given up pairing.
var errNoCode = errors.New("no pairing code was entered")

// enteredCode waits for a pairing code to be entered. The code may span several lines, because some
// terminals add line breaks when a long line is copied. An empty line ends an incomplete code.
func (c *clientChat) enteredCode(ctx context.Context) (skald.PairingQR, error) {
	var code strings.Builder
	// n counts the lines read so far, and width is the length of the longest.
	for n, width := 0, 0; ; {
		var l line
		var more bool
		select {
		case l, more = <-c.input:
		case <-ctx.Done():
			return skald.PairingQR{}, errNoCode
		}
		if !more {
			return skald.PairingQR{}, errNoCode
		}
		c.screen.Entered()
		text := strings.TrimSpace(l.text)
		switch {
		case n == 0 && text == "":
			c.screen.Ready()
			continue
		case n == 0 && (text == "/quit" || text == "/exit"):
			return skald.PairingQR{}, errNoCode
		}
		n++
		code.WriteString(text + "\n")
		whole := code.String()
		qr, err := parseCode(whole)
		isJSON, isLink := strings.Contains(whole, "{"), strings.Contains(whole, "://")
		// A line as long as those before it was wrapped, so more follows although the code is
		// complete: the computer's name in a link, or a closing quote.
		wrapped := err == nil && n > 1 && len(text) >= width && !strings.HasPrefix(whole, "{")
		width = max(width, len(text))
		switch {
		case n >= maxCodeLines || text == "":
		case wrapped:
			c.skipRestOfPaste(width)
		case err != nil && ((isJSON && !strings.Contains(whole, "}")) || (!isJSON && isLink)):
			continue
		}
		return qr, err
	}
}

// pasteGap is longer than the time between two lines of one paste, and shorter than anybody
// takes to type a line.
const pasteGap = 100 * time.Millisecond

// skipRestOfPaste drops the last lines of a wrapped code, which would be sent as messages.
func (c *clientChat) skipRestOfPaste(width int) {
	for range maxCodeLines {
		select {
		case l := <-c.input:
			if len(strings.TrimSpace(l.text)) < width {
				return
			}
		case <-time.After(pasteGap):
			return
		}
	}
}

// pairWith pairs by a code, which the relay accepts once.
func (c *clientChat) pairWith(ctx context.Context, qr skald.PairingQR) error {
	switch err := c.client.Pair(ctx, qr); {
	case err == nil:
		c.screen.Note("Paired.")
	case errors.Is(err, skald.ErrUnconfirmed) && ctx.Err() == nil:
		c.pairingUnconfirmed = true
		c.screen.Warn("Not sure yet whether the pairing has worked: the relay's answer is missing. If the agent does not report this client, pair again with a new code: `blindpost client --pair CODE`")
	default:
		return err
	}
	c.needsHello = true
	if c.relay == "" {
		c.screen.Note("  relay      %s", terminal.Sanitize(qr.RelayURL))
	}
	return nil
}
