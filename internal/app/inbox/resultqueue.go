package inbox

import "sync"

// resultQueue holds the results of stored messages until the machine is free. Its zero value is ready.
type resultQueue struct {
	mu      sync.Mutex
	waiting []messageResult
}

type messageResult struct {
	msg    *Message
	result Result
}

// add reports whether the queue was empty. That caller must call take.
func (q *resultQueue) add(msg *Message, r Result) (isFirst bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, messageResult{msg, r})
	return len(q.waiting) == 1
}

func (q *resultQueue) take() []messageResult {
	q.mu.Lock()
	defer q.mu.Unlock()
	all := q.waiting
	q.waiting = nil
	return all
}
