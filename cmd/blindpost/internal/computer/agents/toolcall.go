package agents

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"blindpost/internal/app/card"
)

const (
	// maxSubject is how many characters of a command or a path go into a title.
	maxSubject = 100
	// smallCard is a size, in bytes, that every phone takes, also one that speaks only Skald.
	smallCard = 20_000
)

// toolCall builds the card for a call of a tool, which shows every member of the tool's input.
type toolCall struct {
	origin origin
	tool   string
	// rest has the members that no block shows yet. It is nil if the input is missing.
	rest Object
	// subject follows the tool in the title. It is never the model's description, which need not be true.
	subject string
	// files are the paths that the call writes.
	files []string
	// main, if set, makes the first block. It is only called for an input that is fit to show.
	main func() card.Block
	// hidesDir says that the working directory does not matter to the call.
	hidesDir bool
}

// layout adapts the card for the tools that one coding agent has built in, for example to show an edit as a diff.
type layout func(*toolCall)

func newToolCall(o origin, tool string, input json.RawMessage, layout layout) *toolCall {
	c := &toolCall{origin: o, tool: tool}
	if input != nil {
		var err error
		if c.rest, err = ParseObject(input); err != nil {
			c.rest = Object{{"input", input}}
		}
	}
	c.subject = c.rest.Text("command")
	for _, name := range []string{"file_path", "filepath", "notebook_path", "path", "url"} {
		c.subject = cmp.Or(c.subject, o.relative(c.rest.Text(name)))
	}
	layout(c)
	if command := c.rest.Text("command"); c.main == nil && command != "" {
		c.show(func() card.Block { return card.Block{Type: card.Code, Label: card.CommandLabel, Text: command} }, "command")
	}
	return c
}

// hasTexts reports whether each of these members is a string.
func (c *toolCall) hasTexts(names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		_, ok := asString(c.rest.Get(name))
		return !ok
	})
}

// show sets the first block, which takes the place of the members that it shows.
func (c *toolCall) show(block func() card.Block, names ...string) {
	c.main = block
	c.rest = c.rest.Without(names...)
}

// writes says that the call changes the file that a member names.
func (c *toolCall) writes(pathName string) {
	if path := c.rest.Text(pathName); path != "" {
		c.files = append(c.files, path)
	}
	c.subject = c.origin.relative(c.rest.Text(pathName))
}

// showChange is show for the diff of the file that the member pathName names.
func (c *toolCall) showChange(diff func() card.Block, pathName string, names ...string) {
	c.hidesDir = filepath.IsAbs(c.rest.Text(pathName))
	c.show(func() card.Block {
		block := diff()
		if shorten(c.subject, maxSubject) != c.subject { // the title has only the beginning of the path
			block.Label = strings.TrimSuffix(c.subject+" · "+block.Label, " · ")
		}
		return block
	}, append(names, pathName)...)
}

func (c *toolCall) title() string {
	tool := shorten(c.tool, maxSubject)
	if c.subject == "" {
		return tool
	}
	return tool + ": " + shorten(c.subject, maxSubject)
}

// notice returns the prompt for this call, without its card.
func (c *toolCall) notice(call string) *Prompt {
	return c.origin.notice(call, "It wants a permission. "+c.title())
}

func (c *toolCall) card() (card.Card, error) {
	if c.tool == "" || c.rest == nil {
		return card.Card{}, errors.New("the tool's name or input is missing")
	}
	var blocks []card.Block
	for _, file := range c.files {
		if target, elsewhere := c.origin.linkTarget(file); elsewhere {
			label := c.origin.relative(file) + " leads through a link to"
			blocks = append(blocks, card.Block{Type: card.Code, Label: label, Text: target})
		}
	}
	if c.main != nil {
		blocks = append(blocks, c.main())
	}
	if !c.hidesDir && c.origin.dir != "" {
		blocks = append(blocks, card.Block{Type: card.Code, Label: "working directory", Text: c.origin.dir})
	}
	blocks = append(blocks, memberBlocks(c.rest)...)
	return card.Card{Type: card.Approval, Tool: c.tool, Title: c.title(), Blocks: blocks}, nil
}

// fileWriteDiff shows the new content of a file, against the present one where that can be read.
func fileWriteDiff(path, content string) card.Block {
	if _, err := os.Stat(path); filepath.IsAbs(path) && errors.Is(err, os.ErrNotExist) {
		return card.CompareFiles("new file", "", content)
	}
	// The present content must not make a card too large that would fit without it.
	limit := card.MaxSize
	if len(content) < smallCard {
		limit = smallCard
	}
	if before, ok := readText(path, limit); ok {
		if diff := card.CompareFiles("", before, content); len(diff.Content()) < limit*9/10 {
			return diff
		}
	}
	return card.CompareFiles("replaces the whole file", "", content)
}

// readText returns the content of a regular file of at most limit bytes of UTF-8.
func readText(path string, limit int) (text string, ok bool) {
	info, err := os.Stat(path)
	if err != nil || !filepath.IsAbs(path) || !info.Mode().IsRegular() {
		return "", false
	}
	f, err := os.Open(path)
	if err != nil {
		return "", false
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	return string(content), err == nil && len(content) <= limit && utf8.Valid(content)
}
