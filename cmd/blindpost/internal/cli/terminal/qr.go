package terminal

import (
	"errors"
	"fmt"
	"strings"

	"rsc.io/qr"
	"rsc.io/qr/coding"
)

// qrBlock returns the character whose upper and lower half are filled as given. One character is two
// modules, one above the other, which makes the modules square in most fonts.
func qrBlock(upper, lower bool) string {
	switch {
	case upper && lower:
		return "█"
	case upper:
		return "▀"
	case lower:
		return "▄"
	}
	return " "
}

// Light border around a code, in modules. The standard asks for four; phones
// read two, which is what lets a pairing code fit into 80 columns and 24 lines.
const (
	qrBorder       = 4
	qrNarrowBorder = 2
)

// Black on white of the fixed part of the 256 colours, which no theme changes:
// so a code is dark on light on every terminal, as scanners want it.
const (
	qrInk        = "\x1b[38;5;16;48;5;231m"
	qrInverseInk = "\x1b[38;5;231;48;5;16m"
	qrReset      = "\x1b[0m"
)

var errQRTooWide = errors.New("the terminal is too narrow")

// minDigitRun is the length from which digits at the end of a text are worth a segment of their own.
const minDigitRun = 16

// encodeQR makes the smallest code for a text. Package qr uses one mode for all of it, so the digits at the
// end of a short pairing link would take 8 bits each instead of 3.3.
func encodeQR(text string) (*qr.Code, error) {
	segments := []coding.Encoding{coding.String(text)}
	if head := strings.TrimRight(text, "0123456789"); head != "" && len(text)-len(head) >= minDigitRun {
		segments = []coding.Encoding{coding.String(head), coding.Num(text[len(head):])}
	}
	for v := coding.Version(coding.MinVersion); v <= coding.MaxVersion; v++ {
		bits := 0
		for _, segment := range segments {
			bits += segment.Bits(v)
		}
		if bits > 8*v.DataBytes(coding.L) {
			continue
		}
		plan, err := coding.NewPlan(v, coding.L, 0)
		if err != nil {
			return nil, fmt.Errorf("failed to make a QR code: %w", err)
		}
		code, err := plan.Encode(segments...)
		if err != nil {
			return nil, fmt.Errorf("failed to make a QR code: %w", err)
		}
		return &qr.Code{Bitmap: code.Bitmap, Size: code.Size, Stride: code.Stride, Scale: 8}, nil
	}
	return nil, errors.New("failed to make a QR code: the text is too long")
}

// drawQR draws text as a QR code of at most width columns, a line of the screen
// each. It narrows the border to stay within height lines, if that is not 0, but may exceed them.
// With ansi it sets its own colours. Without, it draws the light modules,
// for the dark background that most terminals have; on a light one the code is
// inverted, which most phones read as well.
func drawQR(text string, width, height int, ansi bool) ([]string, error) {
	code, err := encodeQR(text)
	if err != nil {
		return nil, err
	}
	side, top := qrBorder, qrBorder
	if code.Size+2*side > width {
		side = qrNarrowBorder
		top = qrNarrowBorder
	}
	if need := code.Size + 2*side; need > width {
		return nil, fmt.Errorf("%w: the code needs %d columns, but there are only %d", errQRTooWide, need, width)
	}
	if height > 0 && code.Size+2*top > 2*height {
		top = qrNarrowBorder
	}
	var lines []string
	for y := -top; y < code.Size+top; y += 2 {
		lines = append(lines, qrLine(code, y, side, ansi))
	}
	return lines, nil
}

// qrLine draws the module rows y and y+1. A row below the code, which an odd
// height leaves over, is part of the border.
//
// With ansi the upper module is the cell's background, and only a lower one that differs is a glyph. In many
// fonts a block does not fill its cell, and the stripes that this leaves between the lines defeat scanners.
func qrLine(code *qr.Code, y, border int, ansi bool) string {
	var b strings.Builder
	var ink string
	for x := -border; x < code.Size+border; x++ {
		upper, lower := code.Black(x, y), code.Black(x, y+1)
		if !ansi {
			b.WriteString(qrBlock(!upper, !lower))
			continue
		}
		next := qrInk
		if upper {
			next = qrInverseInk
		}
		if next != ink {
			ink = next
			b.WriteString(ink)
		}
		b.WriteString(qrBlock(false, lower != upper))
	}
	if ansi {
		b.WriteString(qrReset)
	}
	return b.String()
}
