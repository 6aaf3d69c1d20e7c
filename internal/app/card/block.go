package card

import "strings"

// BlockType says how a block is drawn.
type BlockType string

// The types of blocks.
const (
	Text     BlockType = "text"
	Code     BlockType = "code"
	Markdown BlockType = "markdown"
	Diff     BlockType = "diff"

	PictureBlock BlockType = "picture"
)

// CommandLabel is the label of the code block that holds a shell line.
const CommandLabel = "command"

// Block is a part of a card below its title.
type Block struct {
	Type  BlockType `json:"type"`
	Label string    `json:"label,omitempty"`
	Text  string    `json:"text,omitempty"`

	// Lines are the content of a diff. Computed says that we made it from both versions, so that its
	// unchanged lines may be folded.
	Lines    []Line `json:"lines,omitempty"`
	Computed bool   `json:"computed,omitempty"`

	// Picture is the content of a [PictureBlock].
	Picture Picture `json:"picture,omitzero"`
}

// Line is one line of a diff, without its line break.
type Line struct {
	// Op is " " for context, "+", "-", or "@" for a heading.
	Op string `json:"op"`
	// Parts alternate between unchanged and changed text, and begin with unchanged text.
	Parts []string `json:"parts"`
}

// Content returns all the text that a block shows.
func (b Block) Content() string {
	if b.Type != Diff {
		return b.Text
	}
	lines := make([]string, len(b.Lines))
	for i, l := range b.Lines {
		lines[i] = strings.TrimPrefix(l.Op, "@") + strings.Join(l.Parts, "")
	}
	return strings.Join(lines, "\n")
}
