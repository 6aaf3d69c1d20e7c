package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"blindpost/internal/app/card"
	"blindpost/internal/util/rawjson"
)

// The MCP SDK decodes every JSON value that a client sends, and tiny values take sixty times their size in memory. This
// file bounds that memory by dropping unused members from a large message before the SDK reads it.

const (
	// maxUnread is how many values a message keeps of the members that this server does not read.
	maxUnread = 1000
	// maxArguments limits the JSON values in a tool call. No valid call has as many, because its choices would not fit
	// into a card.
	maxArguments = 100_000
	// maxReadDepth is the depth of params._meta.clientInfo.name.
	maxReadDepth = 4
)

// readMembers are the names of the members on which an answer of this server depends, apart from "arguments".
var readMembers = []string{
	"jsonrpc", "id", "method", "params", "result", "error", "name", "title", "version", "cursor", "level", "requestId",
	"protocolVersion", "clientInfo", "capabilities", "notifications", "_meta", "progressToken",
	sdk.MetaKeyProtocolVersion, sdk.MetaKeyClientInfo, sdk.MetaKeyClientCapabilities,
}

// prunedInput is a client's messages, without the bulk of what this server would not read.
type prunedInput struct {
	limited *io.LimitedReader
	decoder *json.Decoder
	pending bytes.Reader
}

func newPrunedInput(r io.Reader) *prunedInput {
	limited := &io.LimitedReader{R: r}
	return &prunedInput{limited: limited, decoder: json.NewDecoder(limited)}
}

func (in *prunedInput) Read(p []byte) (int, error) {
	if in.pending.Len() == 0 {
		in.pending.Reset(nil)
		in.limited.N = sdk.DefaultMaxLineLength
		var message prunedMessage
		err := in.decoder.Decode(&message)
		if err != nil && in.limited.N == 0 {
			return 0, fmt.Errorf("a message must be at most %d MiB", sdk.DefaultMaxLineLength>>20)
		}
		if err != nil {
			return 0, err
		}
		in.pending.Reset(append(message, '\n'))
	}
	return in.pending.Read(p)
}

// prunedMessage is a message, or a batch of them.
type prunedMessage []byte

func (m *prunedMessage) UnmarshalJSON(data []byte) error {
	doc := string(data)
	if rawjson.Count(doc) <= maxUnread {
		*m = []byte(doc)
		return nil
	}
	p := pruner{spare: maxUnread}
	if doc[0] == '[' {
		p.batch(doc)
	} else {
		p.value(doc, 0)
	}
	*m = p.out
	return nil
}

type pruner struct {
	out []byte
	// spare is what is left of maxUnread.
	spare int
}

func (p *pruner) batch(array string) {
	p.out = append(p.out, '[')
	for message := range rawjson.Elements(array) {
		p.separate()
		p.value(message, 0)
		if len(message) < len(`{"jsonrpc":"2.0"}`) { // the SDK refuses the batch for it
			break
		}
	}
	p.out = append(p.out, ']')
}

// separate writes a comma, unless a container has just begun.
func (p *pruner) separate() {
	if last := p.out[len(p.out)-1]; last != '[' && last != '{' {
		p.out = append(p.out, ',')
	}
}

// value writes the value of a member that is read. It keeps the type, so that a wrong one is still refused.
func (p *pruner) value(value string, depth int) {
	switch {
	case value[0] == '{' && depth < maxReadDepth:
		p.object(value, depth)
	case value[0] == '{':
		p.out = append(p.out, "{}"...)
	case value[0] == '[':
		p.out = append(p.out, "[]"...)
	default:
		p.out = append(p.out, value...)
	}
}

func (p *pruner) object(object string, depth int) {
	p.out = append(p.out, '{')
	for name, value := range rawjson.Members(object) {
		switch {
		case name == "arguments" && depth == 1: // limitArguments answers for them
			p.name(name)
			p.out = append(p.out, value...)
		case slices.Contains(readMembers, name):
			p.name(name)
			p.value(value, depth+1)
		case p.trySpend(rawjson.Count(value)):
			p.name(name)
			p.out = append(p.out, value...)
		}
	}
	p.out = append(p.out, '}')
}

func (p *pruner) trySpend(values int) bool {
	if values > p.spare {
		return false
	}
	p.spare -= values
	return true
}

func (p *pruner) name(name string) {
	p.separate()
	quoted, _ := json.Marshal(name) // every string has a JSON form
	p.out = append(p.out, quoted...)
	p.out = append(p.out, ':')
}

// limitArguments refuses a call with too many values before the SDK decodes them to check their schema.
func limitArguments(next sdk.MethodHandler) sdk.MethodHandler {
	return func(ctx context.Context, method string, req sdk.Request) (sdk.Result, error) {
		call, ok := req.GetParams().(*sdk.CallToolParamsRaw)
		if !ok || call == nil || rawjson.Count(string(call.Arguments)) <= maxArguments {
			return next(ctx, method, req)
		}
		var refusal sdk.CallToolResult
		refusal.SetError(fmt.Errorf("the arguments must have at most %d values, and a question with its choices at most %d bytes", maxArguments, card.MaxSize))
		return &refusal, nil
	}
}
