package process

import (
	"errors"
	"fmt"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
)

func (s *server) names(keys []inbox.Key) (names []string) {
	for _, key := range keys {
		names = append(names, s.name(key))
	}
	return names
}

// askFailure adds the names of phones and the next step to the error of a request. approvers are the phones that had
// said yes, and needed is how many had to.
func (s *server) askFailure(err error, approvers []inbox.Key, needed int) error {
	if e, ok := errors.AsType[*inbox.UnapprovableError](err); ok {
		texts := []string{e.Error()}
		for _, w := range e.Obstacles {
			texts = append(texts, s.describeObstacle(w))
		}
		return &ipc.Failure{Text: strings.Join(texts, "; ")}
	}
	if errors.Is(err, inbox.ErrTooFewPhones) {
		return &ipc.Failure{Text: err.Error() + "; `blindpost phones` lists the paired ones", Invalid: true}
	}
	if errors.Is(err, inbox.ErrUnanswered) && len(approvers) > 0 {
		f := *s.failure(err)
		f.Approvers = s.names(approvers)
		f.Text = fmt.Sprintf("only %s said yes in time, and %d phones must", terminal.Enumerate(f.Approvers, "and"), needed)
		return &f
	}
	return err
}

// describeObstacle says why a phone cannot approve a request that has failed for that reason.
func (s *server) describeObstacle(w inbox.Warning) string {
	name := s.name(w.Phone)
	if w.Problem != inbox.CannotShow {
		return ipc.Describe(s.place, w, statefile.Phone{Name: name})
	}
	text := fmt.Sprintf("%s needs the current web app for this: if it has an older one, close it completely and open it again", name)
	if s.place.IsSecret() {
		text += " while the exported state is in use, and export that again"
	}
	return text
}
