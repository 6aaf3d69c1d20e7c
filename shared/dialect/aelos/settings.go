package aelos

import "blindpost/shared/settings"

// DefaultLimits are the values of section 2. A boat sends a snapshot a second to
// each of eight viewers, which is 480 a minute.
func DefaultLimits() Limits { return LimitsFrom(settings.Defaults()) }

// LimitsFrom reads the limits.
func LimitsFrom(v settings.Values) Limits {
	return Limits{
		MaxFrame:         settings.AelosMaxFrame.Of(v),
		MaxViewers:       settings.AelosMaxViewers.Of(v),
		HelloTimeout:     settings.AelosHelloTimeout.Of(v),
		PingEvery:        settings.AelosPingInterval.Of(v),
		IdleAfter:        settings.AelosIdleTimeout.Of(v),
		Leeway:           settings.AelosClockLeeway.Of(v),
		BoatFrames:       settings.AelosBoatFrames.Of(v),
		ViewerFrames:     settings.AelosViewerFrames.Of(v),
		Commands:         settings.AelosCommands.Of(v),
		CommandBytes:     settings.AelosCommandBytes.Of(v),
		MaxHandshake:     settings.AelosMaxHandshake.Of(v),
		Handshakes:       settings.AelosHandshakes.Of(v),
		MaxViewersPerSub: settings.AelosMaxViewersPerSub.Of(v),
		MaxTokenLife:     settings.AelosMaxTokenLife.Of(v),
	}
}

// minHandshake is the least that aelos-max-handshake may be. A real hs2 has some three hundred bytes.
const minHandshake = 512

// CheckSettings reports invalid or conflicting settings of the dialect.
func CheckSettings(v settings.Values) error {
	f := &settings.Faults{Values: v}
	n := settings.AelosMaxHandshake.Of(v)
	f.When(n != 0 && n < minHandshake, settings.AelosMaxHandshake, "a handshake does not fit into it: it must be %d or more, or 0", minHandshake)
	f.When(settings.AelosPingInterval.Of(v) >= settings.AelosIdleTimeout.Of(v), settings.AelosPingInterval,
		"it must be shorter than %s, or idle connections would be closed", settings.AelosIdleTimeout)
	if p := settings.AelosPath.Of(v); p != "" {
		err := CheckPath(p)
		f.When(err != nil, settings.AelosPath, "%w", err)
	}
	_, err := ControllerFrom(v)
	f.Add(err)
	return f.Err()
}

// ControllerFrom reads how a token says that a viewer may send commands.
func ControllerFrom(v settings.Values) (Controller, error) {
	c, err := ParseController(settings.AelosController.Of(v))
	if err != nil {
		return c, v.Wrong(settings.AelosController, "%w", err)
	}
	return c, nil
}
