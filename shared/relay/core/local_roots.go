package core

import (
	"context"

	"blindpost/internal/util/version"
	"blindpost/shared/table"
)

// A process keeps at most maxCachedRoots roots, and none whose item has more than maxCachedRootSize bytes.
const (
	maxCachedRoots    = 1024
	maxCachedRootSize = 1 << 10
)

// cachedRoot is a copy of the root of a group. Finding the root takes two reads: of the root item, which holds its
// key, and of its member item. Each has a version stamp, as in local_cache.go.
type cachedRoot struct {
	key      string        // the root's key, from the root item
	keyStamp version.Stamp // of the root item
	cachedMember
}

// CachedRoot is a cached Root, for a caller that needs the root after each push. It reads only the
// items that the table has written since the last call, or both if the table has no stamps. Later
// calls may get the same Member, so the caller must not change it.
func (ms *Members) CachedRoot(ctx context.Context, group string) (*Member, error) {
	root := ms.roots.Get(group)
	if root.keyStamp.Current() && root.stamp.Current() {
		return root.member, nil
	}
	if !root.keyStamp.Current() {
		root.keyStamp = ms.env.stamp(rootItem(group))
		it, found, err := ms.findRootItem(ctx, group)
		if err != nil || !found {
			ms.roots.Delete(group)
			return nil, err
		}
		root.key = it.Attrs[attrMember].Str()
	}
	if !root.stamp.Current() || root.member.Key != root.key {
		root.stamp = ms.env.stamp(memberKey(group, root.key))
		m, err := ms.Get(ctx, group, root.key)
		if err != nil || m == nil || table.Size(table.Key{}, m.attrs) > maxCachedRootSize {
			ms.roots.Delete(group)
			return m, err
		}
		root.member = m
	}
	ms.roots.Put(group, root)
	return root.member, nil
}
