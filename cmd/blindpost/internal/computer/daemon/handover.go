package daemon

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"
)

// A background process that was started in a sandbox may be unable to reach the relay. A command that can reach the
// relay then asks the process to hand over its work and exit, and starts a successor. This file is the process's side,
// and replace.go is the command's.

// spawnedVariable is set for a process that a command has started. Any other runs in the foreground, where a person
// or a service manager has chosen its surroundings, and is never replaced.
const spawnedVariable = "BLINDPOST_SPAWNED"

var errHandOver = &Failure{Text: "the background process could not reach the relay, and was replaced", Again: true}

// handOverCall says that the caller has reached the relay with these settings. If the process cannot, it sends an
// empty line, and ends if a wireVerdict then allows that.
type handOverCall struct {
	callHeader
	Settings Settings
}

func (*handOverCall) op() operation { return opHandOver }

// handedOver is the work of a process that its successor would not find by itself.
type handedOver struct {
	// OutboxDir is as in [callHeader].
	OutboxDir string
	// CheckIns wait for the relay, and their callers have left.
	CheckIns []*alarmsCall
}

// offlineHint tells a caller whether to probe the relay in order to replace this process. A foreground process always
// reports relayReached.
func (s *server) offlineHint() reachability {
	if os.Getenv(spawnedVariable) == "" {
		return relayReached
	}
	return s.link.reachability()
}

func (s *server) handOver(c caller, call *handOverCall, later *json.Decoder) {
	c.reply(wireReply{})
	if !s.confirmCutOff(c, call, later) {
		c.reply(wireReply{Done: true})
		_ = c.conn.Close()
		return
	}
	c.reply(wireReply{Done: true, HandedOver: s.remainingWork()})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stoppers = append(s.stoppers, c.conn)
	s.stop(errHandOver)
}

// confirmCutOff reports whether this process cannot reach the relay although its caller can. The caller must succeed
// both before and after this process's own failed attempt, which rules out an outage that has just begun or ended.
func (s *server) confirmCutOff(c caller, call *handOverCall, later *json.Decoder) bool {
	if s.offlineHint() != relayUnreachable {
		return false
	}
	// It gets more time than the caller, so that a slow network is not taken for none.
	if call.Network.reaches(s.ctx, call.Settings, probeTimeout+time.Second) || s.ctx.Err() != nil {
		return false
	}
	c.reply(wireReply{})
	_ = c.conn.SetReadDeadline(time.Now().Add(lineTimeout))
	var v wireVerdict
	return later.Decode(&v) == nil && v.Allow && s.offlineHint() == relayUnreachable
}

func (s *server) remainingWork() *handedOver {
	work := new(handedOver)
	for _, update := range s.checkIns.retriedUpdates() {
		work.CheckIns = append(work.CheckIns, &alarmsCall{Alarms: &update.change, delivery: delivery{Phones: s.names(update.phones)}})
	}
	s.outboxMu.Lock()
	defer s.outboxMu.Unlock()
	if s.outboxPath != "" {
		work.OutboxDir = filepath.Dir(s.outboxPath)
	}
	return work
}

// retriedUpdates returns the calls that are tried again in the background.
func (c *checkIns) retriedUpdates() (updates []*alarmUpdate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, update := range c.latest {
		if update.stop != nil {
			updates = append(updates, update)
		}
	}
	return updates
}
