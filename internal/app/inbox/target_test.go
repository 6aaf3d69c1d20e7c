package inbox

import "testing"

func TestASettledPushStaysSettled(t *testing.T) {
	push := pushSettled
	push.markPossible()
	if push != pushSettled {
		t.Errorf("after markPossible the push is %v, want %v", push, pushSettled)
	}
}

func TestARefusalOutlastsTheRetry(t *testing.T) {
	n := noteRefused
	n.reuseNumber()
	n.beginPreview()
	if !n.wasRefused() || !n.isPreviewed() {
		t.Errorf("after reuseNumber and beginPreview: refused %v, previewed %v, want both", n.wasRefused(), n.isPreviewed())
	}
}

func TestADroppedApprovalKeepsWhetherTheRequestWasOpened(t *testing.T) {
	type step = func(*requestProgress)
	open := (*requestProgress).markOpened
	approve := (*requestProgress).approve
	for _, c := range []struct {
		name  string
		steps []step
		want  reaction
	}{
		{"never opened", []step{approve, approve}, reactionNone},
		{"opened before the yes", []step{open, approve, approve}, reactionOpened},
		{"opened after the yes", []step{approve, open, open}, reactionOpened},
	} {
		var r requestProgress
		for _, do := range c.steps {
			do(&r)
		}
		if !r.isApproved() {
			t.Errorf("%s: isApproved = false, want true", c.name)
		}
		r.dropApproval()
		if r.reaction != c.want {
			t.Errorf("%s: after dropApproval the reaction is %v, want %v", c.name, r.reaction, c.want)
		}
	}
}
