// Package pipereceipt is Blindpost's extension of the Skald pipe that tells a writer how many of
// its messages the other side has received.
//
// A side asks for receipts with [Header] in its upgrade request, and a relay that has them repeats
// it in its response. A receipt is the text "received N", where N counts whole binary messages.
// It travels in control frames only:
//
//   - A side reports what it has received in the reason of its close frame, and in unsolicited
//     pongs while it reads slowly.
//   - The relay reports what the other side has received in the reason of a close frame with code
//     1000. It delays its answer to a close frame until that number is final.
//   - A side without the extension gets a receipt as the payload of a ping behind the last message.
//     Its pong repeats the payload, and so confirms it.
//
// Like the end of a pipe, a receipt is not authenticated: a malicious relay can forge it.
package pipereceipt

import (
	"strconv"
	"strings"
)

// Header has the value Version where receipts are asked for, or granted.
const (
	Header  = "Blindpost-Pipe-Receipts"
	Version = "1"
)

const prefix = "received "

// Format returns the receipt for n messages.
func Format(n uint64) string { return prefix + strconv.FormatUint(n, 10) }

// Parse returns the number of messages in a receipt, and false for any other text.
func Parse(text string) (uint64, bool) {
	digits, ok := strings.CutPrefix(text, prefix)
	n, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil {
		return 0, false
	}
	return n, true
}
