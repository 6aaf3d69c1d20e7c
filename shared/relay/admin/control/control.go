// Package control answers the requests of a host's own programs, such as an enrolment service, with the operations of
// package admin. It takes only whole ids, so it never scans the table.
//
// Every request can be repeated. One that fails with [admin.CodeFailed] may be done in part.
package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"blindpost/shared/relay"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// MaxIDs is the most ids of a request, and of a page.
const MaxIDs = 100

// atOnce is how many ids are handled concurrently. All admissions share one partition of DynamoDB, and those of eight ids
// stay below its limits.
const atOnce = 8

// Request asks for one operation.
type Request struct {
	Do    string   `json:"do"`
	IDs   []string `json:"ids"`
	Label string   `json:"label"` // with admit; "" keeps the label that an id has
	// Prefix and After belong to list. Prefix can be the group of an event, and After is the Next of the last page.
	Prefix string `json:"prefix"`
	After  string `json:"after"`
}

// Reply has a result for each id, in their order: what `blindpost admin --json` prints, or a [Refusal].
type Reply struct {
	Results []any  `json:"results"`
	Next    string `json:"next,omitempty"`
}

// Refusal is the result for an id to which nothing was done.
type Refusal struct {
	ID string `json:"id"`
	admin.Failure
}

type operation struct {
	run    func(context.Context, *admin.Admin, admin.Request) (any, error)
	maxIDs int
	writes bool
}

func method[T any](run func(*admin.Admin, context.Context, admin.Request) (T, error)) func(context.Context, *admin.Admin, admin.Request) (any, error) {
	return func(ctx context.Context, a *admin.Admin, r admin.Request) (any, error) { return run(a, ctx, r) }
}

var operations = map[string]operation{
	"admit":   {method((*admin.Admin).Admit), MaxIDs, true},
	"suspend": {method((*admin.Admin).Suspend), MaxIDs, true},
	"resume":  {method((*admin.Admin).Resume), MaxIDs, true},
	"forget":  {method((*admin.Admin).ForgetAndTell), 1, true}, // for each id it reads an item of every group
	"show":    {method((*admin.Admin).Show), MaxIDs, false},
	"list":    {method((*admin.Admin).Show), 0, false},
}

// Handle answers a request in JSON. Its error is an [admin.Failure].
func Handle(ctx context.Context, r *relay.Relay, payload []byte, mayWrite bool) (Reply, error) {
	q, op, err := parse(payload, mayWrite)
	if err != nil {
		return Reply{}, err
	}
	var reply Reply
	if q.Do == "list" {
		q.IDs, reply.Next, err = r.Admission.Page(ctx, settings.NormalizeID(q.Prefix), q.After, MaxIDs)
		if errors.Is(err, table.ErrInvalid) {
			err = invalid("prefix and after must be beginnings of ids")
		}
		if err != nil {
			return Reply{}, admin.FailureOf(err)
		}
	}
	a := admin.New(admin.Options{Core: r, WholeIDs: true})
	reply.Results = make([]any, len(q.IDs))
	var all errgroup.Group // without a context, because one id's failure must not interrupt the writes of another
	all.SetLimit(atOnce)
	for i, id := range q.IDs {
		all.Go(func() error {
			// As with a list of ids, an admission outlasts the setting admitted.
			result, err := op.run(ctx, a, admin.Request{ID: id, Label: q.Label, ForGood: true})
			switch {
			case err == nil && op.writes:
				r.Log.InfoContext(ctx, "ran an admin command", "act", q.Do, "group", core.ShortGroup(id))
			case err != nil && admin.FailureOf(err).Code == admin.CodeFailed:
				return err
			case err != nil:
				result = Refusal{settings.NormalizeID(id), admin.FailureOf(err)}
			}
			reply.Results[i] = result
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return Reply{}, admin.FailureOf(err)
	}
	return reply, nil
}

// parse checks the whole request, so that an invalid one changes nothing. Its errors are logged, so they quote no id.
func parse(payload []byte, mayWrite bool) (q Request, op operation, _ error) {
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.DisallowUnknownFields() // a misspelt label would put a customer on the wrong plan
	if decoder.Decode(&q) != nil {
		return q, op, invalid("the request must be a JSON object with no keys but do, ids, label, prefix and after; ids is an array")
	}
	op, ok := operations[q.Do]
	switch {
	case !ok:
		return q, op, invalid("do must be admit, suspend, resume, forget, show or list")
	case op.writes && !mayWrite:
		return q, op, invalid("this function only reads, so do must be show or list")
	case len(q.IDs) > op.maxIDs:
		return q, op, invalid("the number of ids for %s must be at most %d", q.Do, op.maxIDs)
	case q.IDs == nil && q.Do != "list":
		return q, op, invalid("%s needs ids", q.Do)
	case q.Label != "" && q.Do != "admit", q.Prefix+q.After != "" && q.Do != "list":
		return q, op, invalid("label is only for admit, and prefix and after are only for list")
	case utf8.RuneCountInString(q.Label) > admin.MaxLabel:
		return q, op, admin.FailureOf(admin.ErrLabel)
	}
	for i, id := range q.IDs {
		if !settings.IsID(settings.NormalizeID(id)) {
			return q, op, invalid("ids[%d] must be a whole id, such as skald/ and 64 hexadecimal digits", i)
		}
	}
	return q, op, nil
}

func invalid(format string, args ...any) error {
	return admin.Failure{Text: fmt.Sprintf(format, args...), Code: admin.CodeInvalid}
}
