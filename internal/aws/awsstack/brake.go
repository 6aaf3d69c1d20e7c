package awsstack

import "blindpost/shared/settings"

// HasBrake reports whether a relay with the settings of a record has the spending brake.
func HasBrake(chosen map[string]string) bool { return isOn(settings.Brake, chosen) }

// AllowanceAdvice is for a stack of which [LacksAllowance] is true.
const AllowanceAdvice = "the spending brake closes the relay after a day's traffic of about 9 households, or 9 hours of an Aelos viewer, " +
	"and these settings suggest more"

// LacksAllowance reports whether effective settings suggest more than a few households, and leave the brake at its
// default allowance. That brake could close the relay every day.
func LacksAllowance(v settings.Values) bool {
	return settings.Brake.Of(v) && OutgrowsDefaultAllowance(v)
}

// OutgrowsDefaultAllowance reports whether [LacksAllowance] would be true with the brake on.
func OutgrowsDefaultAllowance(v settings.Values) bool {
	if v.IsSet(settings.BrakeAllowance) {
		return false
	}
	open, _ := ProtocolsByAccess(Chosen(v))
	isPublic := !settings.Personal.Of(v) || open != nil
	isFaster := settings.ThrottleRate.Of(v) > settings.ThrottleRate.Of(settings.Defaults())
	return isPublic || isFaster || v.IsSet(settings.AelosSecretARN) || settings.JobsQueue.Of(v)
}

// UnheardBrakeAdvice is for a stack of which [MayBrakeUnheard] is true.
const UnheardBrakeAdvice = "brake may engage without telling anybody: it pushes to the phones only on a relay with at most 100 computers and 30 browsers"

// MayBrakeUnheard reports whether a stack names an allowance, as a large one does, and has no address for the brake's mail.
func MayBrakeUnheard(v settings.Values) bool {
	return settings.Brake.Of(v) && v.IsSet(settings.BrakeAllowance) && !v.IsSet(settings.BudgetEmail)
}
