package config

import (
	"fmt"
	"strings"
	"testing"

	"blindpost/internal/test/util/alloctest"
	"blindpost/shared/settings"
)

func readText(file string) (settings.Values, error) {
	v := settings.For(settings.Binary, settings.Line)
	err := setFile(&v, "relay.yaml", []byte(file))
	return v, err
}

// wrongFiles have about size bytes each. The keys are the beginnings of their errors.
func wrongFiles(size int) map[string]string {
	fill := func(unit string) string { return strings.Repeat(unit, size/len(unit)) }
	return map[string]string{
		`:1: admitted "a": it must be ids`:  "admitted: [" + fill("a,") + "a]",
		`:3: admitted "b": it must be ids`:  "# see [1\nadmitted:\n" + fill("- b\n"),
		`:1: quota "c": it must be rules`:   `{"quota":[` + fill(`"c",`) + `"c"]}`,
		`:1: origins "d": it must be origi`: "origins: " + fill("d,"),
		":1: e: there is no such setting":   fill("e: 1\n"),
		":1: f: there is no such setting":   "{" + fill("f,") + "}",
		":1: trail: it takes one value":     "trail: [" + fill("[],") + "]",
		":2: a second document":             "trail: 5\n---\n" + fill("- g\n"),
		":1: a list begins here":            fill("-\n"),
	}
}

func TestALargeWrongFileIsRefusedEarly(t *testing.T) {
	const size = 1_200_000
	for want, file := range wrongFiles(size) {
		t.Run(want, func(t *testing.T) {
			alloctest.AtMost(t, 20*size, func() {
				_, err := readText(file)
				if err == nil || !strings.HasPrefix(err.Error(), "relay.yaml"+want) || len(err.Error()) > 10_000 {
					t.Errorf("reading the file gave %.300v, want a short error that begins with relay.yaml%s", err, want)
				}
			})
		})
	}
}

func BenchmarkWrongFiles(b *testing.B) {
	for _, size := range []int{700_000, 7_000_000} {
		for name, file := range wrongFiles(size) {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				for b.Loop() {
					_, _ = readText(file)
				}
			})
		}
	}
}

// Huge files are checked prefix by prefix, so checkBeginning must accept a valid file wherever it is cut.
func TestNoBeginningOfARightFileIsWrong(t *testing.T) {
	for _, file := range []string{
		everything,
		"admitted: [aelos/a, 'aelos/b: [c',\n  \"aelos/d\"] # [e, f\nquota:\n  - members=2\n  - crew:members\n    =7\ntrail: 5",
		"{admitted: [aelos/a, aelos/b], trail: 5, <<: [{app: true}, {origins: [https://a.example]}]}",
		"admitted: |\n  aelos/a,\n  aelos/b\nquota: crew:members\n  =7\n---\n",
	} {
		if _, err := readText(file); err != nil {
			t.Fatal(err)
		}
		for end := range len(file) {
			if endsEntry(file[end]) {
				if err := checkBeginning("relay.yaml", []byte(file[:end+1])); err != nil {
					t.Errorf("checkBeginning(%q) = %v, want no error", file[:end+1], err)
				}
			}
		}
	}
}

func TestAliasesDoNotMultiplyTheWork(t *testing.T) {
	long := "push-title: &a " + strings.Repeat("a", 100_000) + "\nadmitted: [" + strings.Repeat("*a,", 1000) + "]"
	alloctest.AtMost(t, 20<<20, func() {
		if _, err := readText(long); err == nil || !strings.Contains(err.Error(), "more than 64 MiB") {
			t.Errorf("readText with many aliases = %.300v, want an error about the limit of 64 MiB", err)
		}
	})
	merges := "<<: &a [" + strings.Repeat("{},", 1000) + "]\n" + strings.Repeat("<<: *a\n", 1000)
	alloctest.AtMost(t, 10<<20, func() {
		if _, err := readText(merges); err != nil {
			t.Errorf("readText with many merges = %.300v, want no error", err)
		}
	})
}
