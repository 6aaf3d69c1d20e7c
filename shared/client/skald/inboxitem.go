package skald

import "blindpost/internal/app/card"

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
	// Detail is shown below Text. If the request is over [MaxRequestText], or over [MaxRequestSize] for a phone to
	// which that applies, its end is cut, with a mark.
	Detail string
	// Whole treats Detail like Text. If no phone can show the request, the error is [ErrTooLarge].
	Whole bool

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

// Answer is the phone's response that decided a request.
type Answer struct {
	// Approved is true for a yes to an approval, and never for a question.
	Approved bool
	// Text is the answer to a question, or the reason that came with a decision. It is as the phone has
	// sent it: escape it before it reaches a terminal.
	Text string
	From PublicKey
	// Cut says that the phone has not seen all of the request's Detail.
	Cut bool
}
