//go:build !noaws

package deploy

import "encoding/json"

// accessLine is a line of the access log, whose format is in infra/relaystack/api.go. API Gateway writes "-" for an empty field.
type accessLine struct {
	Event string
	HTTP  string // the status
	Error string // the type of API Gateway's own error
}

// cause says what has probably failed. It is "" for a line that does not report a failure.
func (l accessLine) cause() string {
	badStatus := len(l.HTTP) == 3 && l.HTTP >= "400"
	hasError := l.Error != "" && l.Error != "-"
	isCall := l.Event == "CONNECTION_API"
	switch {
	case l.Event == "", !badStatus && !hasError:
		return ""
	case isCall && l.HTTP == "410": // the peer has disconnected, which is normal
		return ""
	case isCall && l.HTTP == "403":
		return "A function may not call @connections."
	case isCall:
		return "A call of @connections has failed."
	case l.HTTP == "429" || l.Error == "THROTTLED":
		return "A throttle, a rate limit or the spending brake has refused a request."
	case l.Event != "MESSAGE":
		return "The function for " + l.Event + " has refused the request or failed, or could not be called."
	case l.Error == "API_CONFIGURATION_ERROR":
		return "API Gateway cannot use the role, the template or the target of the route $default."
	case l.HTTP == "403":
		return "The route $default may not send to its target."
	case l.HTTP == "400" || l.HTTP == "413" || l.HTTP == "415":
		return "The route $default or its target does not accept the frame."
	}
	return "The target of the route $default has failed, or has not answered in time."
}

// explainAccess returns the cause of a failure in the access log as a further line, and "" for any other log line.
func explainAccess(line string) string {
	var l accessLine
	if json.Unmarshal([]byte(line), &l) != nil || l.HTTP == "" {
		return ""
	}
	return "\n    " + l.cause()
}
