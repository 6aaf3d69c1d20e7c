package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// event is a line of `go test -json`. An event of a whole package has no Test, and one of the compiler no Package.
type event struct{ Action, Package, Test, Output string }

// convert reads events until the input ends, and writes their text.
func convert(w io.Writer, r io.Reader, verbose bool) error {
	c := converter{w: w, verbose: verbose, packages: map[string]*packageLog{}}
	input := bufio.NewReader(r)
	for {
		line, err := input.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)}
		}
		c.handle(e)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("read the output of go test: %w", err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.packages)) {
		c.packages[name].printOther(w)
		c.packages[name].printUnfinished(w)
	}
	return nil
}

type converter struct {
	w        io.Writer
	verbose  bool
	packages map[string]*packageLog // those that have not ended
}

func (c *converter) handle(e event) {
	if e.Package == "" {
		fmt.Fprint(c.w, e.Output)
		return
	}
	p := c.packages[e.Package]
	if p == nil {
		p = &packageLog{name: e.Package, running: map[string]bool{}, logs: map[string][]string{}}
		c.packages[e.Package] = p
	}
	switch e.Action {
	case "run", "cont":
		p.running[e.Test] = true
	case "pause":
		delete(p.running, e.Test)
	case "output":
		c.output(p, e)
	case "pass", "skip", "fail":
		if e.Test == "" {
			c.endPackage(p, e.Action)
		}
	}
}

// testOutput matches what package testing has indented: a message of t.Log or t.Error, and its further lines.
var testOutput = regexp.MustCompile(`^( {4}\S| {8})`)

// output recognises the end of a test by its text. The event "fail" would come too late: for a parallel test, go test
// holds it back until another test of the package begins, logs or ends.
func (c *converter) output(p *packageLog, e event) {
	line := p.partial + e.Output
	if !strings.HasSuffix(line, "\n") {
		p.partial = line
		return
	}
	p.partial = ""
	ends := func(result string) bool { return strings.HasPrefix(line, "--- "+result+": "+e.Test+" (") }
	ended := ends("FAIL") || ends("PASS") || ends("SKIP")
	switch {
	case c.verbose:
		fmt.Fprint(c.w, line)
	case ends("FAIL"):
		fmt.Fprintf(c.w, "%s in %s\n%s", strings.TrimSpace(line), p.name, strings.Join(p.logs[e.Test], ""))
	case ended || strings.HasPrefix(line, "=== "):
	case p.running[e.Test] && testOutput.MatchString(line):
		p.logs[e.Test] = append(p.logs[e.Test], line)
	default:
		p.other = append(p.other, line)
	}
	if ended {
		delete(p.running, e.Test)
		delete(p.logs, e.Test)
	}
}

func (c *converter) endPackage(p *packageLog, action string) {
	delete(c.packages, p.name)
	if action == "fail" {
		p.printUnfinished(c.w)
		p.printOther(c.w)
	} else if len(p.other) > 0 {
		fmt.Fprint(c.w, p.other[len(p.other)-1]) // the line with "ok" or "[no test files]"
	}
}

// packageLog holds the output of one package until it is known to matter.
type packageLog struct {
	name    string
	running map[string]bool     // the tests that have begun, and have neither paused nor ended
	logs    map[string][]string // the lines that each unfinished test has logged
	// other has what was written directly to standard output or error, such as a panic or the report of a race. go test
	// ascribes that to the test that logged last, which may pass, so it is kept for the whole package.
	other   []string
	partial string // a long line arrives in several events
}

func (p *packageLog) printOther(w io.Writer) { fmt.Fprint(w, strings.Join(p.other, "")) }

// printUnfinished names each running test, with the end of its log.
func (p *packageLog) printUnfinished(w io.Writer) {
	const lastLines = 10
	for _, test := range slices.Sorted(maps.Keys(p.running)) {
		lines := p.logs[test]
		lines = lines[max(0, len(lines)-lastLines):]
		fmt.Fprintf(w, "--- UNFINISHED: %s in %s\n%s", test, p.name, strings.Join(lines, ""))
	}
}
