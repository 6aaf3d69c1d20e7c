package harness

import "strings"

// This file implements the script commands for `blindpost agent --json`. doc.go lists their arguments.

func (w *world) backend(name string) *Backend {
	p := w.process(name)
	if w.backends[p] == nil {
		w.backends[p] = &Backend{Process: p}
	}
	return w.backends[p]
}

func (w *world) call(args []string) {
	w.print(w.backend(args[0]).Call(args[1], strings.Join(args[2:], " ")) + "\n")
}

func (w *world) repeat(args []string) {
	Eventually(w, "a response that includes "+args[2], func() bool { return Includes(w.backend(args[0]).Call(args[1], ""), args[2]) })
}

func (w *world) request(args []string) {
	w.backend(args[0]).Request(args[1], strings.Join(args[2:], " "))
}

func (w *world) nextResponse(args []string) { w.print(w.backend(args[0]).Response() + "\n") }

func (w *world) event(args []string) { w.print(w.backend(args[0]).Event(args[1]) + "\n") }

func (w *world) ack(args []string) { w.backend(args[0]).Ack() }
