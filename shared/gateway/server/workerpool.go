package server

import "sync"

// workerPool runs the read and write loops of connections that have no goroutine while idle (see
// park.go). A new goroutine for each run would grow its stack each time, which costs more than most
// messages do.
//
// The worker pool has no limit, and no task waits for the end of another: while tasks are queued,
// one worker has always been woken to take them. So there are about as many workers as blocked
// tasks.
type workerPool struct {
	mu     sync.Mutex
	tasks  []task // tasks[next:] are queued
	next   int
	called bool        // a worker has been woken, and has not taken a task yet
	idle   []chan bool // sending true wakes the worker, and false ends it
	ended  bool        // workers end when the queue is empty
}

type task struct {
	run func(*conn)
	c   *conn
}

// do queues a task. It never waits, and the caller may hold any lock.
func (w *workerPool) do(run func(*conn), c *conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tasks = append(w.tasks, task{run, c})
	w.callLocked()
}

// callLocked wakes or starts a worker, unless the queue is empty or one has already been woken.
func (w *workerPool) callLocked() {
	if w.called || len(w.tasks) == 0 {
		return
	}
	w.called = true
	last := len(w.idle) - 1
	if last < 0 {
		go w.work()
		return
	}
	w.idle[last] <- true // its stack is the most likely one to be in the cache
	w.idle = w.idle[:last]
}

// takeLocked dequeues a task, and compacts the slice once half of it is consumed.
func (w *workerPool) takeLocked() task {
	t := w.tasks[w.next]
	w.next++
	if 2*w.next >= len(w.tasks) {
		n := copy(w.tasks, w.tasks[w.next:])
		clear(w.tasks[n:])
		w.tasks = w.tasks[:n]
		w.next = 0
	}
	return t
}

// work runs tasks until the queue is empty, and then sleeps until it is woken or ended.
func (w *workerPool) work() {
	call := make(chan bool, 1)
	for called := true; called; called = <-call {
		w.mu.Lock()
		w.called = false
		for len(w.tasks) > 0 {
			t := w.takeLocked()
			w.callLocked() // t may block
			w.mu.Unlock()
			t.run(t.c)
			w.mu.Lock()
		}
		if w.ended {
			call <- false
		} else {
			w.idle = append(w.idle, call)
		}
		w.mu.Unlock()
	}
}

// trimIdle ends the idle workers, so that a burst leaves no stacks behind.
func (w *workerPool) trimIdle() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, call := range w.idle {
		call <- false
	}
	w.idle = nil
	if len(w.tasks) == 0 {
		w.tasks = nil
	}
}

// end ends each worker as soon as it is idle.
func (w *workerPool) end() {
	w.mu.Lock()
	w.ended = true
	w.mu.Unlock()
	w.trimIdle()
}
