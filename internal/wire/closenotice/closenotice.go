// Package closenotice is Blindpost's extension of Agentknock with which a peer learns its close code behind
// API Gateway, which turns every code into 1000.
package closenotice

import "encoding/json"

// Header asks for the notice, in the upgrade request. Other peers would take the frame for a fault of the relay.
const Header = "Blindpost-Close-Notice"

const frameType = "close_notice"

// Notice stands for a WebSocket close frame.
type Notice struct {
	Code   uint16 `json:"code"`
	Reason string `json:"reason"`
}

type frame struct {
	Type string `json:"type"`
	Notice
}

// Encode returns the text message.
func (n Notice) Encode() []byte {
	text, _ := json.Marshal(frame{frameType, n}) // strings and a number always encode
	return text
}

// Decode reads a text message, and reports whether it is a notice.
func Decode(text []byte) (Notice, bool) {
	var f frame
	err := json.Unmarshal(text, &f)
	return f.Notice, err == nil && f.Type == frameType
}
