// Package mcp is `blindpost mcp`: a Model Context Protocol server on standard input and output, whose tools reach
// the phone. Agents run such a server outside their sandbox.
package mcp

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/picture"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

const about = `Serve the tools "ask" and "notify" to an MCP client on standard input and output. They
reach the phone at once, even from an agent whose sandbox blocks "blindpost ask". The
model chooses whether to call them, so they enforce nothing.`

const (
	maxTimeout = 12 * time.Hour
	// notifyTimeout is shorter than the default, because clients give up on a tool after a minute.
	notifyTimeout = 30 * time.Second
	// progressEvery keeps clients waiting that give up on a silent call.
	progressEvery = 20 * time.Second
)

type server struct {
	*askcmd.Command
	// hasQueued says that a notification was paced, and so has gone into the outbox.
	hasQueued *atomic.Bool
}

func newServer(e cli.Env) server {
	return server{Command: askcmd.New(e, "mcp", "[flags]", about), hasQueued: new(atomic.Bool)}
}

// Flags are the flags of `blindpost mcp`.
func Flags() *flag.FlagSet { return newServer(cli.Env{}).FlagSet }

// Run is `blindpost mcp`.
func Run(ctx context.Context, e cli.Env, args []string) int {
	s := newServer(e)
	if err := s.ParseFlags(args); err != nil {
		return s.Misuse(err)
	}
	tools := sdk.NewServer(&sdk.Implementation{Name: "blindpost", Version: cli.BuildInfo().Version}, nil)
	tools.AddReceivingMiddleware(limitArguments)
	// Neither tool changes anything, and a client that asked for permission first would defeat their purpose.
	harmless := &sdk.ToolAnnotations{ReadOnlyHint: true}
	sdk.AddTool(tools, &sdk.Tool{Name: "ask", Annotations: harmless, Description: "Ask the user a question on their phone, and wait for the answer. " +
		"Use it when you need a decision and they may be away from the computer."}, s.ask)
	sdk.AddTool(tools, &sdk.Tool{Name: "notify", Annotations: harmless, Description: "Send the user a notification on their phone. This does not wait for an answer."}, s.notify)
	err := tools.Run(ctx, &sdk.IOTransport{Reader: io.NopCloser(newPrunedInput(e.Stdin)), Writer: nopCloser{e.Stdout}})
	if s.hasQueued.Load() {
		s.FlushOutbox(ctx, s.Client(), false)
	}
	if err != nil && ctx.Err() == nil {
		return s.Fail(1, err)
	}
	return 0
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

type question struct {
	Question string   `json:"question" jsonschema:"the question, in a sentence or two"`
	Detail   string   `json:"detail,omitempty" jsonschema:"a command, a unified diff or other text to show below the question"`
	Picture  string   `json:"picture,omitempty" jsonschema:"the absolute path of a JPEG or PNG file to show below the question, such as a screenshot"`
	Choices  []string `json:"choices,omitempty" jsonschema:"answers to offer as buttons; the user may also write another"`
	Approval bool     `json:"approval,omitempty" jsonschema:"offer Approve and Reject instead of asking for a text"`
	Timeout  int      `json:"timeout_seconds,omitempty" jsonschema:"how long to wait; the default is 600 and the maximum 43200"`
}

type answer struct {
	Status   string   `json:"status" jsonschema:"answered, approved, rejected, or timeout, which is not an approval"`
	Text     string   `json:"text,omitempty" jsonschema:"the answer, or the reason for a rejection"`
	Warnings []string `json:"warnings,omitempty" jsonschema:"why the phone may not have rung"`
}

func (s server) ask(ctx context.Context, req *sdk.CallToolRequest, q question) (_ *sdk.CallToolResult, a answer, _ error) {
	switch {
	case q.Timeout < 0 || q.Timeout > int(maxTimeout.Seconds()):
		return nil, a, fmt.Errorf("timeout_seconds must be from 0 to %.0f", maxTimeout.Seconds())
	case q.Approval && len(q.Choices) > 0:
		return nil, a, errors.New("an approval must have no choices")
	}
	shown, err := readPicture(q.Picture, picture.ForRequest)
	if err != nil {
		return nil, a, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if token := req.Params.GetProgressToken(); token != nil {
		go reportProgress(ctx, req.Session, token)
	}
	asked := inbox.PlainRequest{Text: q.Question, Detail: q.Detail, Choices: q.Choices, FreeText: !q.Approval}
	timeout := cmp.Or(time.Duration(q.Timeout)*time.Second, daemon.AnswerTime)
	began := time.Now()
	given, err := s.Client().AskAs(ctx, source(req), asked, shown, daemon.Options{
		Timeout: timeout,
		Warn:    func(w ipc.Warning) { a.Warnings = append(a.Warnings, w.Text) },
	})
	switch {
	case errors.Is(err, ipc.ErrUnsent):
		a.Warnings = append(a.Warnings, "the phone may never have shown the question, which has waited behind other requests or for a slow relay")
	case errors.Is(err, daemon.ErrUnresponsive) && time.Since(began) >= timeout:
		// On a slow computer, hundreds of requests keep the process from ending each one in time.
		a.Warnings = append(a.Warnings, "the phone may never have shown the question: "+err.Error())
	case !errors.Is(err, ipc.ErrTimeout):
		a.Status = string(given.Decision)
		a.Text = given.Text
		return nil, a, err
	}
	a.Status = "timeout"
	return nil, a, nil
}

func reportProgress(ctx context.Context, session *sdk.ServerSession, token any) {
	for waited := progressEvery; ; waited += progressEvery {
		select {
		case <-ctx.Done():
			return
		case <-time.After(progressEvery):
		}
		// A client that is gone ends the call anyway.
		_ = session.NotifyProgress(ctx, &sdk.ProgressNotificationParams{ProgressToken: token, Progress: waited.Seconds(), Message: "Waiting for the phone"})
	}
}

type notification struct {
	Message string `json:"message" jsonschema:"the text"`
	Title   string `json:"title,omitempty" jsonschema:"a few words above the text"`
	Picture string `json:"picture,omitempty" jsonschema:"the absolute path of a JPEG or PNG file to show with the text"`
}

type receipt struct {
	Status   string   `json:"status" jsonschema:"sent: the relay has accepted it; or queued: so many have come that it waits on this computer for a while"`
	Cut      bool     `json:"cut,omitempty" jsonschema:"the text was too long, and the phone shows its beginning and its end"`
	Warnings []string `json:"warnings,omitempty" jsonschema:"why the phone may not have rung"`
}

func (s server) notify(ctx context.Context, req *sdk.CallToolRequest, n notification) (_ *sdk.CallToolResult, r receipt, err error) {
	if strings.TrimSpace(n.Message) == "" {
		return nil, r, errors.New("the message is empty")
	}
	shown, err := readPicture(n.Picture, picture.ForNotification)
	if err != nil {
		return nil, r, err
	}
	sent, err := s.Client().Notify(ctx, inbox.Notification{Title: n.Title, Body: n.Message, Source: source(req), Picture: shown}, daemon.Options{
		Timeout: notifyTimeout,
		Warn:    func(w ipc.Warning) { r.Warnings = append(r.Warnings, w.Text) },
	})
	r.Status = "sent"
	if sent.Queued {
		r.Status = "queued"
		s.hasQueued.Store(true)
	}
	r.Cut = sent.Cut
	return nil, r, err
}

// readPicture returns no picture for an empty path.
func readPicture(path string, convert picture.Converter) (card.Picture, error) {
	if path == "" {
		return card.Picture{}, nil
	}
	return picture.FromRegularFile(path, convert)
}

// source names the client, and the directory in which it has started this server.
func source(req *sdk.CallToolRequest) string {
	name := "MCP client"
	if params := req.Session.InitializeParams(); params != nil && params.ClientInfo != nil {
		name = cmp.Or(params.ClientInfo.Title, params.ClientInfo.Name, name)
	}
	name = fmt.Sprintf("%.40s", name)
	if dir, err := os.Getwd(); err == nil && dir != filepath.Dir(dir) {
		name += fmt.Sprintf(" · %.40s", filepath.Base(dir))
	}
	return name
}
