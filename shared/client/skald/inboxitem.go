package skald

import (
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

const (
	// MaxRequestText is how much text a request may have, in bytes. Our web app shows all of it.
	MaxRequestText = card.MaxSize
	// MaxRequestSize bounds one request as JSON, in bytes, for a phone that gets Skald's list of all open requests.
	// Two of this size leave room in the list for dozens of ordinary ones.
	MaxRequestSize = 24_000
	// MaxSummary is the length, in characters, of the summary of an approval in that list.
	MaxSummary = 120
)

// Request is what [Inbox.Ask] sends to the phones: an approval, or with Choices or FreeText a question.
type Request struct {
	// Text is never cut. A phone that cannot show all of it gets a notice instead, and its answer does not count.
	Text string
	// Detail is shown below Text, and is treated like it. If no phone can show the request, the error is [ErrTooLarge].
	Detail string
	// AllowCut cuts the end of Detail, with a mark, if the request is over [MaxRequestText], or over [MaxRequestSize]
	// for a phone to which that applies. A yes then counts although the phone has not seen everything; see [Answer].Cut.
	AllowCut bool

	// Tool names the tool that needs approval; default "ask". Command is the shell line that it
	// would run, and is never cut.
	Tool    string
	Command string

	// Choices are the possible answers; with FreeText they are suggestions.
	Choices  []string
	FreeText bool
}

// IsQuestion reports whether the answer is a text, and not a yes or no.
func (r Request) IsQuestion() bool { return r.FreeText || len(r.Choices) > 0 }

func (r Request) plain() inbox.PlainRequest {
	return inbox.PlainRequest{
		Text: r.Text, Detail: r.Detail, Whole: !r.AllowCut,
		Tool: r.Tool, Command: r.Command,
		Choices: r.Choices, FreeText: r.FreeText,
	}
}

// Answer is the phone's response that decided a request.
type Answer struct {
	// Approved is true for a yes to an approval, and never for a question.
	Approved bool
	// Text is the answer to a question, or the reason that came with a decision. It is as the phone has
	// sent it: escape it before it reaches a terminal.
	Text string
	From PublicKey
	// Cut says that the phone has not seen all of the request's Detail, which needs AllowCut.
	Cut bool
}
