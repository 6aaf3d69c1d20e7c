package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"blindpost/shared/relay/admin"
)

func adminTrail(ctx context.Context, call adminCall) error {
	if call.stack != "" {
		return stackTrail(ctx, call)
	}
	var trail admin.Trail
	if err := call.do(ctx, "trail", &trail); err != nil {
		return err
	}
	all := trail
	if call.request.Peer != "" {
		// The relay selects entries by their recipient, so a revoked phone that has only sent is in none of those.
		forAll := call
		forAll.request = admin.Request{ID: trail.ID}
		all = admin.Trail{}
		if err := forAll.do(ctx, "trail", &all); err != nil {
			return err
		}
	}
	return reportTrail(call, trail, call.lookUpPeers(ctx, trail.ID, all.Entries))
}

// reportTrail prints the delivery log (the "trail"), which records what happened to each stored message.
func reportTrail(call adminCall, t admin.Trail, peers trailPeers) error {
	if peers.isPeerUnknown && len(t.Entries) == 0 && !call.json {
		call.sayPeriod(t)
		call.say("%s", call.unknownPeerText())
		return nil
	}
	if err := report(call, t, printTrail); err != nil {
		return err
	}
	call.notePeers(t, peers)
	return nil
}

func (call adminCall) sayPeriod(t admin.Trail) {
	call.say("%s since %s UTC", t.ID, t.Since.Format(time.DateTime))
}

func printTrail(call adminCall, t admin.Trail) error {
	call.sayPeriod(t)
	if len(t.Entries) == 0 {
		call.say("Nothing has happened to a stored message%s since then. The trail does not go back any further.", call.forPeer())
		return nil
	}
	rows := [][]string{{"TIME", "FROM", "TO", "MESSAGE", "SIZE", "WHAT"}}
	for _, e := range t.Entries {
		message := cmp.Or(e.Message, "-")
		size := "-"
		if e.Count > 0 {
			message = fmt.Sprintf("%d in all", e.Count)
		}
		if e.Bytes > 0 {
			size = bytesText(int64(e.Bytes))
		}
		what := strings.TrimSuffix(e.What+": "+e.Why, ": ")
		rows = append(rows, []string{e.At.Format(time.StampMilli), cmp.Or(e.From, "-"), cmp.Or(e.To, "-"), message, size, what})
	}
	return call.table(rows...)
}

// forPeer limits a sentence about an empty log to the command's PEER, if it has one.
func (call adminCall) forPeer() string {
	if call.request.Peer == "" {
		return ""
	}
	return " for " + call.request.Peer
}
