package daemon

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/internal/app/inbox"
)

func questionWithChoices(format string, count int) inbox.PlainRequest {
	q := inbox.PlainRequest{Text: "Which?"}
	for i := range count {
		q.Choices = append(q.Choices, fmt.Sprintf(format, i))
	}
	return q
}

func TestTooManyChoicesAreRefusedEarly(t *testing.T) {
	// Each choice that is looked at causes a warning about its encoding.
	looked := 0
	_, err := cleaned(questionWithChoices("choix num\xe9ro %06d", 50_000), func(ipc.Warning) { looked++ })
	if !errors.Is(err, ipc.ErrTooLarge) || !strings.Contains(err.Error(), "at most 262144 bytes") || looked > 15_000 {
		t.Errorf("cleaned looked at %d choices and returned %v, want ErrTooLarge with the limit within 15,000 choices", looked, err)
	}
}

func BenchmarkChoices(b *testing.B) {
	for _, count := range []int{5000, 50_000} {
		q := questionWithChoices("%05d", count)
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				if _, err := cleaned(q, nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
