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
	return d.variablesOf(ctx, functions...)
}

func (d *Deployment) variablesOf(ctx context.Context, names ...string) (map[string]string, error) {
	all := map[string]string{}
	for _, name := range names {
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

// SweeperVariables returns the environment of the sweeper, with two requests where [Deployment.Variables] makes six.
// It has every setting that the admin commands read.
func (d *Deployment) SweeperVariables(ctx context.Context) (_ map[string]string, err error) {
	if d.resources, err = d.listResources(ctx); err != nil {
		f := unreadable(err)
		return nil, readError{fmt.Sprintf("failed to read the stack %s: %s. %s", d.name, f.Detail, f.Advice), f.Temporary}
	}
	return d.variablesOf(ctx, "Sweeper")
}

// readError describes a failed request in short, and keeps what [IsTemporary] says of it.
type readError struct {
	text      string
	temporary bool
}

func (e readError) Error() string { return e.text }
