package awsstack

import (
	"maps"
	"slices"
	"strings"

	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
)

// Admission, the two throttles and the brake had other defaults up to v0.16.0. So every template and record spells them
// out, and a program of any version reads it correctly. A stack that lacks one of them is from such a release.

// implied returns these four settings for a stack that sets only personal.
func implied(personal bool) map[string]string {
	if !personal {
		return map[string]string{
			settings.Admission.Name:     settings.AdmissionOpen,
			settings.ThrottleRate.Name:  "500",
			settings.ThrottleBurst.Name: "1000",
			settings.Brake.Name:         settings.Brake.Default,
		}
	}
	return map[string]string{
		settings.Admission.Name:     settings.Admission.Default,
		settings.ThrottleRate.Name:  settings.ThrottleRate.Default,
		settings.ThrottleBurst.Name: settings.ThrottleBurst.Default,
		settings.Brake.Name:         settings.Brake.Default,
	}
}

// SpelledOut returns the settings of a record, with admission, the throttles and the brake also where they have their
// defaults.
func SpelledOut(chosen map[string]string) map[string]string {
	all := implied(isOn(settings.Personal, chosen))
	maps.Copy(all, chosen)
	return all
}

// valuesOf parses settings that are known to be valid.
func valuesOf(texts map[string]string) settings.Values {
	v := settings.For(settings.Stack, settings.Line)
	for name, text := range texts {
		if err := v.Set("", settings.Line, name, text); err != nil {
			panic(err)
		}
	}
	return v
}

// Effective returns v with admission, the throttles and the brake spelled out. Its admission has a mode for every protocol.
func Effective(v settings.Values) settings.Values {
	defaults := implied(settings.Personal.Of(v))
	v = v.Under(valuesOf(defaults).Under(v)) // the outer Under keeps v's spelling of names in errors
	modes := withAllModes(strings.Join(settings.Admission.Of(v), ","), defaults[settings.Admission.Name])
	return v.Under(valuesOf(map[string]string{settings.Admission.Name: modes}))
}

// Modes parses a value of admission as [core.Admission] holds it. It returns nil if this version cannot read the value.
func Modes(admission string) map[string]string {
	v := settings.For(settings.Stack, settings.Line)
	if v.Set("", settings.Line, settings.Admission.Name, admission) != nil {
		return nil
	}
	return core.AdmissionFrom(v).Modes
}

// withAllModes completes a value of admission: a protocol for which it has no mode gets that of fallback.
func withAllModes(admission, fallback string) string {
	given := Modes(admission)
	if given[""] != "" {
		return admission
	}
	for entry := range strings.SplitSeq(fallback, ",") {
		if protocol, _, _ := strings.Cut(entry, "="); given[protocol] == "" {
			admission += "," + entry
		}
	}
	return strings.TrimPrefix(admission, ",")
}

// Chosen returns the effective settings that differ from their defaults.
func Chosen(v settings.Values) map[string]string {
	changed := v.Differences(valuesOf(implied(settings.Personal.Of(v))))
	chosen := v.Told(settings.Stack)
	maps.DeleteFunc(chosen, func(name, _ string) bool { return !slices.Contains(changed, name) })
	return chosen
}

// withFormerDefaults translates the recorded settings of v0.16.0 or earlier into those that mean the same today.
func withFormerDefaults(recorded map[string]string) map[string]string {
	today := map[string]string{settings.Brake.Name: "false"}
	maps.Copy(today, recorded)
	wasPersonal := recorded[settings.Personal.Name] != ""
	if wasPersonal {
		delete(today, settings.Personal.Name)
	} else {
		today[settings.Personal.Name] = "false"
	}
	if modes := recorded[settings.Admission.Name]; modes != "" {
		today[settings.Admission.Name] = withAllModes(modes, settings.AdmissionOpen)
	} else if wasPersonal && ServesAelos(recorded) {
		today[settings.Admission.Name] = settings.AdmissionAsk
	}
	return today
}

// CompleteVariables returns the variables of a stack's functions, with the former defaults in the gaps that a stack of
// v0.16.0 or earlier has.
func CompleteVariables(variables map[string]string) map[string]string {
	former := implied(false)
	former[settings.Brake.Name] = "false"
	all := Variables(former)
	maps.Copy(all, variables)
	admission := settings.Admission.Variable()
	all[admission] = withAllModes(all[admission], settings.AdmissionOpen)
	return all
}

// isOn reads a switch that is on by default from the settings of a record.
func isOn(key settings.Key[bool], chosen map[string]string) bool {
	v := settings.For(settings.Stack, settings.Line)
	return v.Set("", settings.Line, key.Name, chosen[key.Name]) != nil || key.Of(v)
}
