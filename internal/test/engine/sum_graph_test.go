package engine

import "testing"

type node struct {
	value int
	next  []*node
	named map[string]*node
}

// A graph with 2^64 paths and a cycle is hashed, repeatably, and its deepest value counts.
func TestSumOfSharedPointers(t *testing.T) {
	graph := func(deepest int) *node {
		last := &node{value: deepest}
		n := last
		for range 64 {
			n = &node{next: []*node{n, n}}
		}
		last.next = []*node{n}
		return &node{named: map[string]*node{"first": n, "last": last, "second": n.next[0]}}
	}
	want := sumOf(graph(1))
	for range 20 {
		if sumOf(graph(1)) != want {
			t.Fatal("sumOf gave different hashes for equal graphs, want the same")
		}
	}
	if sumOf(graph(2)) == want {
		t.Error("sumOf gave the same hash for graphs whose deepest values differ, want different hashes")
	}
}
