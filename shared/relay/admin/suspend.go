package admin

import "context"

// Suspend refuses a group and closes its connections, until Resume. An admitted id without a group cannot create one.
func (a *Admin) Suspend(ctx context.Context, r Request) (Done, error) {
	m, err := a.resolve(ctx, r.ID)
	if err != nil {
		return Done{}, err
	}
	if m.isUnconnected() {
		if err := a.Core.Admission.Suspend(ctx, m.id); err != nil {
			return Done{}, err
		}
		// Its first connection may have created the group since it was looked up. From now on none can.
		if m, err = a.resolve(ctx, m.id); err != nil || m.isUnconnected() {
			return Done{ID: m.id}, err
		}
	}
	if m.protocol == nil {
		return Done{}, noGroupError{m.id}
	}
	peers, err := m.protocol.Peers(ctx, m.id)
	if err != nil {
		return Done{}, err
	}
	done := Done{ID: m.id}
	for _, p := range peers {
		done.Count += len(p.Conns)
	}
	return done, a.Core.Groups.Suspend(ctx, m.id, true)
}

// Resume lifts a suspension, and pardons the members that are shut out. A suspension that has raced the first connection
// is stored with both the admission and the group.
func (a *Admin) Resume(ctx context.Context, r Request) (Done, error) {
	m, err := a.resolve(ctx, r.ID)
	if err != nil {
		return Done{}, err
	}
	if m.protocol == nil && !m.isUnconnected() {
		return Done{}, noGroupError{m.id}
	}
	if err := a.Core.Admission.Resume(ctx, m.id); err != nil || m.isUnconnected() {
		return Done{ID: m.id}, err
	}
	if err := a.Core.Groups.Suspend(ctx, m.id, false); err != nil {
		return Done{ID: m.id}, err
	}
	return Done{ID: m.id}, a.Core.Offenders.Pardon(ctx, m.id)
}
