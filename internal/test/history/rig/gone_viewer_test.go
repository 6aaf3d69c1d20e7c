package rig

import (
	"testing"

	"blindpost/internal/test/history"
)

// API Gateway calls an open Aelos viewer gone while the queue is throttled and the table is busy. The viewer leaves the
// roster, so it must be closed all the same. Without that close, this plan fails in nine runs of ten.
func TestViewerCalledGoneWhileQueueAndTableFail(t *testing.T) {
	p := history.NewPlan(1798986280295, history.Cloud, history.Aelos)
	if p.Theme != "denials" {
		t.Fatalf("the seed's plan has the theme %q, want denials", p.Theme)
	}
	for range 5 {
		if found := inBubble(t, p, noMutation).Check(); len(found) > 0 {
			t.Fatalf("the history has the findings %v, want none", found)
		}
	}
}
