package awsstack

import "blindpost/shared/settings"

// PairsAtDomain reports whether phones pair at a stack's domain, given the settings of a record. Otherwise they pair at
// API Gateway's own address: our clients reach a domain only through the edge, and the web app that the stack serves
// connects to no other address.
func PairsAtDomain(chosen map[string]string) bool {
	hasEdge := chosen[settings.Edge.Name] == "true"
	return chosen[settings.Domain.Name] != "" && hasEdge && !isOn(settings.App, chosen)
}
