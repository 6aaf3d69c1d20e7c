// Package cloudlogs is a mock of the AWS APIs through which an operator reads the logs of a stack.
package cloudlogs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Names are the stack's functions. Each has a log group, such as "MessageLog".
var Names = []string{"Connect", "Message", "Disconnect", "Sweeper"}

// Event is a line in CloudWatch Logs.
type Event struct {
	Message   string `json:"message"`
	Timestamp int64  `json:"timestamp"`
}

// Mock answers the SDK's requests to CloudFormation, Lambda and CloudWatch Logs. Like the real service it returns empty
// pages and throttles. Like an emulator it ignores the filter pattern. Within a period it returns the newest line first.
type Mock struct {
	// Created is the time of the stack's creation.
	Created time.Time
	// Functions has the configurations that differ from the default, as JSON, by the function's name.
	Functions map[string]string
	// Events has the lines of each log group.
	Events map[string][]Event
	// ScanRate is how much of a log's time one second of searching covers. With 0 a search takes no time.
	ScanRate time.Duration
	// Refuse returns the error code for the nth request for a log group, or "".
	Refuse func(group string, n int) string

	mu       sync.Mutex
	requests map[string]int // by log group
	patterns []string
}

// throttleOften refuses four requests in a row, which is more than the SDK repeats.
func throttleOften(_ string, n int) string {
	if n%20 < 4 {
		return "ThrottlingException"
	}
	return ""
}

// New returns a Mock of a stack that is three days old and has empty logs.
func New() *Mock {
	return &Mock{
		Created: time.Now().Add(-72 * time.Hour), Refuse: throttleOften,
		Functions: map[string]string{}, Events: map[string][]Event{}, requests: map[string]int{},
	}
}

// Patterns returns the filter pattern of each request so far.
func (m *Mock) Patterns() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.patterns)
}

// Writer returns a writer that adds each write to a log group as one line, with the current time.
func (m *Mock) Writer(group string) io.Writer { return writer{m, group} }

type writer struct {
	m     *Mock
	group string
}

func (w writer) Write(line []byte) (int, error) {
	w.m.mu.Lock()
	defer w.m.mu.Unlock()
	w.m.Events[w.group] = append(w.m.Events[w.group], Event{string(line), time.Now().UnixMilli()})
	return len(line), nil
}

// Do implements aws.HTTPClient without a network.
func (m *Mock) Do(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch service, _, _ := strings.Cut(r.URL.Host, "."); service {
	case "cloudformation":
		m.describeStack(w, r)
	case "lambda":
		fmt.Fprint(w, cmp.Or(m.Functions[path.Base(path.Dir(r.URL.Path))], "{}"))
	case "logs":
		m.filter(w, r)
	}
	return w.Result(), r.Context().Err()
}

func (m *Mock) describeStack(w http.ResponseWriter, r *http.Request) {
	result := "<Stacks><member><CreationTime>" + m.Created.UTC().Format(time.RFC3339) + "</CreationTime></member></Stacks>"
	if r.FormValue("Action") == "ListStackResources" {
		const resource = "<member><LogicalResourceId>%s</LogicalResourceId><PhysicalResourceId>%s</PhysicalResourceId></member>"
		var members strings.Builder
		for _, name := range Names {
			fmt.Fprintf(&members, resource, name, name)
			fmt.Fprintf(&members, resource, name+"Log0123ABCD", name+"Log")
		}
		result = "<StackResourceSummaries>" + members.String() + "</StackResourceSummaries>"
	}
	fmt.Fprintf(w, "<%sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", r.FormValue("Action"), result)
}

func (m *Mock) filter(w http.ResponseWriter, r *http.Request) {
	var in struct {
		LogGroupName, FilterPattern, NextToken string
		StartTime, EndTime                     int64
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	m.mu.Lock()
	n := m.requests[in.LogGroupName]
	m.requests[in.LogGroupName]++
	m.patterns = append(m.patterns, in.FilterPattern)
	events := slices.Clone(m.Events[in.LogGroupName])
	m.mu.Unlock()
	if code := m.Refuse(in.LogGroupName, n); code != "" {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"__type":%q,"message":"refused by the mock"}`, code)
		return
	}
	if m.ScanRate > 0 && in.NextToken == "" {
		length := time.Duration(cmp.Or(in.EndTime, time.Now().UnixMilli())-in.StartTime) * time.Millisecond
		seconds := int64(length / m.ScanRate)
		select {
		case <-time.After(time.Duration(seconds) * time.Second):
		case <-r.Context().Done():
		}
	}

	pages := [][]Event{nil}
	for _, e := range slices.Backward(events) {
		if e.Timestamp >= in.StartTime && (in.EndTime == 0 || e.Timestamp <= in.EndTime) {
			pages = append(pages, []Event{e}, nil)
		}
	}
	page, _ := strconv.Atoi(in.NextToken)
	out := map[string]any{"events": pages[page]}
	if page+1 < len(pages) {
		out["nextToken"] = strconv.Itoa(page + 1)
	}
	_ = json.NewEncoder(w).Encode(out)
}
