package conformance

import "fmt"

// Environment returns the settings as environment variables of the Lambda functions. It turns the
// per-device limits off.
func (o Settings) Environment() (env []string) {
	for name, v := range map[string]int{
		"CONNECTIONS_PER_IP": o.ConnectionsPerIP, "AGENTKNOCK_CONNECTIONS_PER_MINUTE": o.Connections, "AGENTKNOCK_FRAMES_PER_MINUTE": o.FramesPerMinute,
		"AGENTKNOCK_CLIENT_EXCHANGES_PER_MINUTE": o.NewExchanges, "AGENTKNOCK_CLIENT_OPEN_EXCHANGES": o.OpenExchanges,
	} {
		if v != 0 {
			env = append(env, fmt.Sprintf("BLINDPOST_%s=%d", name, v))
		}
	}
	if o.WakeInterval != 0 {
		env = append(env, "BLINDPOST_PUSH_WAKE_INTERVAL="+o.WakeInterval.String())
	}
	return append(env, "BLINDPOST_AGENTKNOCK_DEVICE_EXCHANGES_PER_MINUTE=0", "BLINDPOST_AGENTKNOCK_DEVICE_OPEN_EXCHANGES=0")
}
