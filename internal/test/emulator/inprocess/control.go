package inprocess

import (
	"encoding/json"
	"io"
	"net/http"
	"path"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/admin"
)

// InvokePrefix begins the path of Lambda's Invoke.
const InvokePrefix = "/2015-03-31/functions/"

// controlFunctions are those that a host's programs invoke, by their names in the stack.
var controlFunctions = map[string]wiring.Function{"Control": wiring.Control, "Reader": wiring.Reader}

// ServeControl is Lambda's Invoke for the functions Control and Reader, so that any SDK can call them.
func (s *Stack) ServeControl(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	f, ok := controlFunctions[path.Base(path.Dir(r.URL.Path))]
	if !ok || path.Base(r.URL.Path) != "invocations" {
		refuseInvoke(w, http.StatusNotFound, "ResourceNotFoundException", "the function must be Control or Reader")
		return
	}
	payload, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPayload))
	if err != nil {
		refuseInvoke(w, http.StatusRequestEntityTooLarge, "RequestTooLargeException", "the request must be whole, and within Lambda's limit")
		return
	}
	kind := r.Header.Get("X-Amz-Invocation-Type")
	if kind == "DryRun" {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	out, err := s.invoke(&Invocation{Function: f, Trigger: Direct, Payload: payload})
	switch {
	case kind == "Event": // its caller never learns the outcome
		w.WriteHeader(http.StatusAccepted)
	case err != nil:
		failure := admin.FailureOf(err)
		w.Header().Set("X-Amz-Function-Error", "Unhandled")
		_ = json.NewEncoder(w).Encode(map[string]any{"errorType": failure.Code, "errorMessage": failure.Text})
	default:
		_ = json.NewEncoder(w).Encode(json.RawMessage(out))
	}
}

func refuseInvoke(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("X-Amzn-Errortype", code)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"message": message})
}
