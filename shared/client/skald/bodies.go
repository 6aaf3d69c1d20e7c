package skald

import "encoding/json"

// The bodies of Skald's published payloads, for [NewPayload] and [Payload.Decode]. Members that are
// marked as extensions are ours; Skald's published apps ignore them.

// InboxUpdate is the body of [KindInboxUpdate]: everything that is open, newest first. It replaces the
// phone's list.
type InboxUpdate struct {
	Badge          int             `json:"badge"`
	Approvals      []Approval      `json:"approvals"`
	Clarifications []Clarification `json:"clarifications"`
	Elicitations   []Elicitation   `json:"elicitations"`
}

// MarshalJSON writes a nil list as an empty one: the published app drops an update with a null.
func (u InboxUpdate) MarshalJSON() ([]byte, error) {
	type plain InboxUpdate
	return encodeJSON(plain{u.Badge, orEmpty(u.Approvals), orEmpty(u.Clarifications), orEmpty(u.Elicitations)})
}

func orEmpty[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// InboxItem holds the fields common to all items of an [InboxUpdate]. Times are Unix milliseconds.
type InboxItem struct {
	RequestID string `json:"request_id"`
	CreatedAt int64  `json:"created_at"`
	// ExpiresAt is an extension: no answer counts after it. 0 is never.
	ExpiresAt int64 `json:"expires_at,omitempty"`
	// Cut is an extension: a part of the text is missing, and a mark in the text says so.
	Cut bool `json:"cut,omitempty"`
}

// Approval asks for a yes or no.
type Approval struct {
	InboxItem
	ToolName   string `json:"tool_name"`
	AgentLabel string `json:"agent_label"`
	// Summary has about 120 characters.
	Summary string `json:"summary"`
	Detail  string `json:"detail,omitempty"`
	// Arguments is a JSON object. A shell line is its member "command".
	Arguments json.RawMessage `json:"arguments,omitempty"`
}

// Clarification asks for a text.
type Clarification struct {
	InboxItem
	Question         string   `json:"question"`
	AgentLabel       string   `json:"agent_label"`
	Context          string   `json:"context,omitempty"`
	SuggestedAnswers []string `json:"suggested_answers,omitempty"`
	// ChoicesOnly is an extension: only one of SuggestedAnswers counts.
	ChoicesOnly bool `json:"choices_only,omitempty"`
}

// Elicitation asks for a confirmation, or for the value of one field.
type Elicitation struct {
	InboxItem
	ServerName     string `json:"server_name"`
	Message        string `json:"message"`
	FieldName      string `json:"field_name,omitempty"`
	Sensitive      bool   `json:"sensitive"`
	IsConfirmation bool   `json:"is_confirmation"`
}

// Notification is the body of [KindNotification].
type Notification struct {
	Title string `json:"title"`
	Body  string `json:"body"`
}

// Hello is the body of [KindHello].
type Hello struct {
	Device DeviceInfo `json:"device_info"`
}

// DeviceInfo is what a phone says about itself.
type DeviceInfo struct {
	Platform   string `json:"platform"`
	Model      string `json:"model,omitempty"`
	OSVersion  string `json:"os_version,omitempty"`
	AppVersion string `json:"app_version,omitempty"`
	Name       string `json:"device_name,omitempty"`
}

// The decisions of an [ApprovalResponse].
const (
	DecisionApproved = "approved"
	DecisionRejected = "rejected"
)

// ApprovalResponse is the body of [KindApprovalResponse].
type ApprovalResponse struct {
	RequestID string `json:"request_id"`
	Decision  string `json:"decision"`
	Reason    string `json:"reason,omitempty"`
}

// ClarificationResponse is the body of [KindClarificationResponse].
type ClarificationResponse struct {
	RequestID string `json:"request_id"`
	Answer    string `json:"answer"`
}

// The actions of an [ElicitationResponse].
const (
	ActionAccept  = "accept"
	ActionDecline = "decline"
	ActionCancel  = "cancel"
)

// ElicitationResponse is the body of [KindElicitationResponse].
type ElicitationResponse struct {
	RequestID string `json:"request_id"`
	Action    string `json:"action"`
	// Content has the value under the field's name.
	Content map[string]string `json:"content,omitempty"`
}

// ResponseAck is the body of the [KindAck] with which an [Inbox] answers a response.
type ResponseAck struct {
	// RefID is the id of the response's payload.
	RefID string `json:"ref_id"`
	// Accepted is an extension: it is true if this response became the answer to the request.
	Accepted bool `json:"accepted"`
}
