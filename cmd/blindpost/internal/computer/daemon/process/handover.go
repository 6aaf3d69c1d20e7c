package process

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// A background process that was started in a sandbox may be unable to reach the relay. A command that can reach the
// relay then asks the process to hand over its work and exit, and starts a successor. This file is the process's side,
// and ../replace.go is the command's.

var errHandOver = &ipc.Failure{Text: "the background process could not reach the relay, and was replaced", Again: true}

// offlineHint tells a caller whether to probe the relay in order to replace this process. A foreground process always
// reports ipc.RelayReached.
func (s *server) offlineHint() ipc.Reachability {
	if os.Getenv(ipc.SpawnedVariable) == "" {
		return ipc.RelayReached
	}
	return s.link.reachability()
}

func (s *server) handOver(c caller, call *ipc.HandOverCall, later *json.Decoder) {
	c.reply(ipc.Reply{})
	if !s.confirmCutOff(c, call, later) {
		c.reply(ipc.Reply{Done: true})
		_ = c.conn.Close()
		return
	}
	c.reply(ipc.Reply{Done: true, HandedOver: s.remainingWork()})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stoppers = append(s.stoppers, c.conn)
	s.stop(errHandOver)
}

// confirmCutOff reports whether this process cannot reach the relay although its caller can. The caller must succeed
// both before and after this process's own failed attempt, which rules out an outage that has just begun or ended.
func (s *server) confirmCutOff(c caller, call *ipc.HandOverCall, later *json.Decoder) bool {
	if s.offlineHint() != ipc.RelayUnreachable {
		return false
	}
	// It gets more time than the caller, so that a slow network is not taken for none.
	if call.Network.Reaches(s.ctx, call.Settings, ipc.ProbeTimeout+time.Second) || s.ctx.Err() != nil {
		return false
	}
	c.reply(ipc.Reply{})
	_ = c.conn.SetReadDeadline(time.Now().Add(ipc.LineTimeout))
	var v ipc.Verdict
	return later.Decode(&v) == nil && v.Allow && s.offlineHint() == ipc.RelayUnreachable
}

func (s *server) remainingWork() *ipc.HandedOver {
	work := new(ipc.HandedOver)
	for _, w := range s.checkIns.waiting() {
		action := ipc.AlarmAction{CheckIn: &w.CheckIn}
		if w.OnlyIfMissing {
			action = ipc.AlarmAction{Ensure: &w.CheckIn}
		}
		work.CheckIns = append(work.CheckIns, &ipc.AlarmsCall{Alarms: &action, Phones: s.names(w.Phones)})
	}
	s.outboxMu.Lock()
	defer s.outboxMu.Unlock()
	if s.outboxPath != "" {
		work.OutboxDir = filepath.Dir(s.outboxPath)
	}
	return work
}
