package engine

import "slices"

// Hold blocks each operation for as long as held returns true for it. post is the frame, if the
// operation posts one. Rest ignores the blocked tasks, so a test can script a race step by step.
// Hold(nil) releases them.
func (e *Engine) Hold(held func(t *Task, post []byte) bool) { e.hold = held }

// Held returns a task that Hold is blocking, or nil.
func (e *Engine) Held() *Task {
	if i := slices.IndexFunc(e.gate, e.held); i >= 0 {
		return e.gate[i].task
	}
	return nil
}

func (e *Engine) held(w *waiting) bool { return e.hold != nil && e.hold(w.task, w.op.msg.Data) }

// free reports whether no operation of a task is held.
func (e *Engine) free(t *Task) bool {
	return !slices.ContainsFunc(e.gate, func(w *waiting) bool { return w.task == t && e.held(w) })
}
