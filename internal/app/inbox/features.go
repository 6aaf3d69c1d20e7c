package inbox

import "slices"

// usableFeatures lists the capabilities of a phone's app that this release can use. An app announces its capabilities
// when it connects.
var usableFeatures = []string{
	featureCards, featureAlarms, featureAlarmRepeats, featureNotes, featureReminders, featureUnordered, "approvals", "verify",
	"card.approval", "card.question", "card.form", "card.passkey", "card.introduction",
	"block.text", "block.code", "block.markdown", "block.diff", "block.picture", featurePictures,
}

// lacks returns the usable features that a phone has not named. The web app then looks for a newer release of itself.
func (p *phone) lacks() []string {
	return slices.DeleteFunc(slices.Clone(usableFeatures), func(feature string) bool { return p.has(feature) })
}
