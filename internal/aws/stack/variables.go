package stack

import (
	"context"
	"fmt"
	"maps"
)

// Variables returns the merged environments of all functions. They differ, because each function
// gets only the settings that it reads.
func (d *Deployment) Variables(ctx context.Context) (map[string]string, error) {
	if f := d.checkStack(ctx); !d.found {
		return nil, readError{fmt.Sprintf("failed to read the stack %s: %s. %s", d.name, f.Detail, f.Advice), f.Temporary}
	}
	all := map[string]string{}
	for _, name := range functions {
		if d.resources[name].id == "" {
			return nil, fmt.Errorf("the stack %s has no function %s: is it a stack of this relay?", d.name, name)
		}
		f, err := d.configuration(ctx, name)
		if err != nil {
			return nil, readError{fmt.Sprintf("failed to read the settings of the function %s: %s", name, briefError(err)), IsTemporary(err)}
		}
		maps.Copy(all, deref(f.Environment).Variables)
	}
	return all, nil
}

// readError describes a failed request in short, and keeps what [IsTemporary] says of it.
type readError struct {
	text      string
	temporary bool
}

func (e readError) Error() string { return e.text }
