package stackspec

// PostEndpoint is one HTTP endpoint of Agentknock.
type PostEndpoint struct {
	Route   string // in the HTTP API, where {name} is one segment of the path
	Pattern string // in CloudFront, where * is any text
}

// PostEndpoints lists the paths at which a stack with the setting edge takes a POST. CloudFront refuses one at any other.
func PostEndpoints() []PostEndpoint {
	var all []PostEndpoint
	for _, verb := range []string{"claim", "address", "pairing", "push", "delete", "review"} {
		all = append(all, PostEndpoint{"/v1/device/{device_id}/" + verb, "/v1/device/*/" + verb})
	}
	return append(all, PostEndpoint{"/v1/device/{device_id}/subscription/{action}", "/v1/device/*/subscription/*"})
}
