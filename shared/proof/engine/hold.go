package engine

import "slices"

// Hold keeps each operation waiting for as long as held says so. post is the frame, if the
// operation posts one. The world comes to rest around such tasks, so a scene can go on step by
// step. Hold(nil) lets them go.
func (e *Engine) Hold(held func(t *Task, post []byte) bool) { e.hold = held }

// Held is a task that Hold keeps waiting; nil if there is none.
func (e *Engine) Held() *Task {
	if i := slices.IndexFunc(e.gate, e.held); i >= 0 {
		return e.gate[i].task
	}
	return nil
}

func (e *Engine) held(w *waiting) bool { return e.hold != nil && e.hold(w.task, w.op.msg.Data) }

// free reports that no operation of a task is held.
func (e *Engine) free(t *Task) bool {
	return !slices.ContainsFunc(e.gate, func(w *waiting) bool { return w.task == t && e.held(w) })
}
