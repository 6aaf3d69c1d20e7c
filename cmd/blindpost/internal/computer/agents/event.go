package agents

import (
	"context"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// Key identifies a prompt or a note by its session, its main agent or subagent, and its tool call. Empty fields at the
// end are wildcards.
type Key struct{ Session, Agent, Call string }

// Note is a fact that one event leaves for later ones. It lasts until an event ends its key.
type Note struct {
	Key  Key
	Text string
}

// Event is what a coding agent has told its hook. The zero value needs nothing.
type Event struct {
	// Ends matches the prompts and notes that are over.
	Ends []Key
	// NewTurn names a turn that the user has just started.
	NewTurn *Key
	// Ran names a call that has run, which ends its prompt.
	Ran   *Key
	Notes []Note
	// Prompt is set if the coding agent waits for the user.
	Prompt *Prompt
	// AsksForClient says that a plugin wants to know whether the run that starts a turn is headless, and how it has set
	// cli.HookVariable. The plugin passes both to the hooks of that turn.
	AsksForClient bool
}

// Prompt is a reason for which a coding agent waits for the user: a dialog, or the end of a turn, which is the work on
// one instruction. It reaches the phone as a card, which the user can answer, or as a notice, which is a plain
// notification.
type Prompt struct {
	Key Key
	// EndOfTurn says that the coding agent has finished or failed, and shows no dialog.
	EndOfTurn bool
	// Blocking says that the coding agent stands still, and shows nothing, until the hook has ended. A
	// process that takes over from the hook clears it.
	Blocking bool
	// AutoReviewed says that an automatic reviewer decides first. The user is needed only if the server asks.
	AutoReviewed bool
	// CatchAll says that the event does not name its dialog, for which another hook may be waiting already.
	CatchAll bool
	// Repeated says that another hook has sent the coding agent back to work since the end of this turn was first told.
	Repeated bool
	// DedupeNote, if set, lets only the first of the prompts with this note ring.
	DedupeNote *Note

	// Notice is sent where there is no card, or the card cannot be used. Why says what is wrong with the input.
	Notice inbox.Notification
	Why    error

	Card *card.Card
	// Answer returns what passes a response to the coding agent.
	Answer func(card.Response) Output
	// Reject returns the JSON that rejects the call. It is set if a headless run shows no other text of a hook.
	Reject func(reason string) any

	// Observe, if set, returns a function that says how far the prompt has come. That is safe for concurrent use.
	Observe func(Terminal) func() Stage
	// Contested, if set, reports whether a program beside the hook may answer the prompt.
	Contested func(Terminal) bool
	// Dial, if set, tries to reach a server of the coding agent, through which the hook need not block the prompt.
	Dial func(context.Context) (Server, error)
}

// Stage says how far a prompt has come.
type Stage int

// The stages.
const (
	// Unknown says that the coding agent does not tell.
	Unknown Stage = iota
	// Pending says that the coding agent is working. It may still show the dialog or end the turn, or never do so.
	Pending
	// Shown says that the coding agent waits for the user.
	Shown
	// Decided says that the prompt is over.
	Decided
)

// Server shows each prompt to the terminal and to its other clients alike.
type Server interface {
	// Await waits for the prompt, which comes when the hook has ended, and returns nil if the turn ends without it.
	// Several hooks may see one request, and tryClaim succeeds for only the first.
	Await(ctx context.Context, tryClaim func(id string) bool) (*Prompt, error)
	Close()
}

// Output is how a hook answers. The zero value says nothing.
type Output struct {
	// JSON goes to standard output.
	JSON any
	// Wake goes to standard error, with the status 2.
	Wake string
	// Run passes the answer in another way.
	Run func(ctx context.Context, terminal Terminal) error
}
