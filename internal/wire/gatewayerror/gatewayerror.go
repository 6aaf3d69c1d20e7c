// Package gatewayerror recognises the frame with which API Gateway reports that it has refused a
// frame of ours. The connection goes on, and the report does not say which frame it was.
package gatewayerror

import "encoding/json"

// Is reports whether a text message is such a report. No frame of Agentknock or Aelos has a
// connectionId.
func Is(text []byte) bool {
	var f struct {
		Message      *string `json:"message"`
		ConnectionID *string `json:"connectionId"`
	}
	return json.Unmarshal(text, &f) == nil && f.Message != nil && f.ConnectionID != nil
}
