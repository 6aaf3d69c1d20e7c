package agentknock

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

// This file limits pairings, and ends those that the device does not want.
//
// Any client that knows a device's address can begin a pairing. So pairings may use only part of
// the device's limits (see pairingShare), and one network address may have only a few open. A new
// pairing that finds no room evicts an older one, so open pairings cannot keep it out. It is still refused
// if it exceeds a rate limit, or if there is no pairing left to evict.

// pairingsPerNetwork is how many pairings of a device are open at once from one network
// address.
const pairingsPerNetwork = 8

// networkOf returns the key under which ip is counted: its IPv6 site, or its IPv4 address.
func networkOf(ip netip.Addr) string {
	if site := gateway.Site(ip); site.IsValid() {
		return site.String()
	}
	return limit.AddressKey(ip)
}

// makeRoom evicts another pairing if the pairing x does not fit within the limits. open is the number of exchanges
// that x adds (0 or 1), and bytes the size of its new payload. It returns table.ErrCondition after an
// eviction, so that the caller reads again, and errFull if there is nothing to evict.
//
// Two handlers could both find room for one more pairing. So the caller writes on condition that the counters which it
// has read before this call are unchanged.
func (ex *exchanges) makeRoom(ctx context.Context, keys deviceKeys, x *exchangeRecord, open, bytes int64) error {
	all, err := ex.store.listOpen(ctx, keys)
	if err != nil {
		return err
	}
	load := pairingLoadOf(all, x, open, bytes, ex.limits.Load())
	if load.fits() {
		return nil
	}
	if len(load.others) == 0 {
		return errFull
	}
	if err := ex.endPairing(ctx, keys, load.victim(), End); err != nil {
		return err
	}
	return table.ErrCondition
}

// pairingLoad says which limits a pairing would exceed, and which other pairings could give way to it.
type pairingLoad struct {
	network       string           // of the pairing that needs room
	openByNetwork map[string]int64 // open pairings for each network address, including that one
	others        []indexEntry

	tooManyFromNetwork, tooManyBytes, tooManyOpen bool
}

// pairingLoadOf compares all live exchanges of a device, and what x adds to them, with the limits.
func pairingLoadOf(all []indexEntry, x *exchangeRecord, open, bytes int64, lim *Limits) pairingLoad {
	l := pairingLoad{network: x.Network, openByNetwork: map[string]int64{x.Network: open}}
	var pairings usage
	for _, e := range all {
		if !e.isPairing() {
			continue
		}
		pairings.Open++
		pairings.Bytes += e.bytes
		l.openByNetwork[e.network]++
		if e.id != x.ID {
			l.others = append(l.others, e)
		}
	}
	total := totals(all)
	l.tooManyFromNetwork = l.openByNetwork[x.Network] > pairingsPerNetwork
	l.tooManyBytes = exceeds(total.Bytes, bytes, lim.DeviceStoredBytes) || exceeds(pairings.Bytes, bytes, pairingShare(lim.DeviceStoredBytes, MaxFrame))
	l.tooManyOpen = exceeds(total.Open, open, lim.DeviceOpenExchanges) || exceeds(pairings.Open, open, pairingShare(lim.DeviceOpenExchanges, minPairings))
	return l
}

func (l pairingLoad) fits() bool { return !l.tooManyFromNetwork && !l.tooManyBytes && !l.tooManyOpen }

// victim returns the pairing to evict. The criteria are in order of precedence.
func (l pairingLoad) victim() indexEntry {
	trueFirst := func(a, b bool) int { return cmp.Compare(boolToInt(b), boolToInt(a)) }
	return slices.MinFunc(l.others, func(a, b indexEntry) int {
		return cmp.Or(
			// One from the new pairing's own network address, if that has too many.
			trueFirst(l.tooManyFromNetwork && a.network == l.network, l.tooManyFromNetwork && b.network == l.network),
			// One from the network address with the most; in a tie, from the new pairing's own.
			cmp.Compare(l.openByNetwork[b.network], l.openByNetwork[a.network]),
			trueFirst(a.network == l.network, b.network == l.network),
			// One whose request the device has not acked.
			trueFirst(a.request, b.request),
			// The largest, if bytes are what is short.
			trueFirst(l.tooManyBytes && a.bytes > b.bytes, l.tooManyBytes && b.bytes > a.bytes),
			// The oldest.
			cmp.Compare(a.seq(), b.seq()),
		)
	})
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

// endPairing ends a pairing's exchange and notifies its client, best effort. A device that has the
// request learns of it with its next frame about it.
func (ex *exchanges) endPairing(ctx context.Context, keys deviceKeys, e indexEntry, how Event) error {
	of := scope{Client: e.client, Request: e.id}
	out, err := ex.apply(ctx, keys, command{scope: of, event: how})
	if err != nil || out.verdict != Changed {
		return err
	}
	if err := ex.outbox.notifyClient(ctx, out.x, inactiveFrame(of)); err != nil {
		ex.deps.Log.WarnContext(ctx, "failed to tell a client that its pairing has ended", "device", short(keys.device), "error", err)
	}
	return nil
}

// noAddress is the keepAddress that keeps no pairing.
const noAddress = ""

// endUnackedPairings ends the pairings that the device has not acked, except those at keepAddress.
// No new one can begin meanwhile, see checkAttempt.
func (ex *exchanges) endUnackedPairings(ctx context.Context, keys deviceKeys, keepAddress string) error {
	release, err := ex.store.lockDevice(ctx, keys)
	if err != nil {
		return err
	}
	defer release()
	all, err := ex.store.listOpen(ctx, keys)
	if err != nil {
		return err
	}
	for _, e := range all {
		if !e.isPairing() || e.address == keepAddress || !e.request {
			continue
		}
		if err := ex.endPairing(ctx, keys, e, Unwanted); err != nil {
			return err
		}
	}
	return nil
}

var (
	// errAttemptOver means that a connection's attempt has expired before its first request, or that the device has
	// turned pairing off or changed its address since.
	errAttemptOver = errors.New("the pairing attempt is over")
	// errOtherAttempt means that the connection's id now belongs to an attempt with another address or token.
	errOtherAttempt = errors.New("the request id is bound to another address or token")
)

// checkAttempt checks that a connection's pairing attempt is still valid: it matches the client,
// or, while there is none, it is the stored attempt and the device accepts pairings at its address. The
// transaction that creates the client must include the returned checks. Otherwise the device could turn pairing off
// just after this call, and still get the request.
func (ex *exchanges) checkAttempt(ctx context.Context, keys deviceKeys, cmd command, client *clientRecord) ([]table.Op, error) {
	a := cmd.pairing
	if client != nil {
		// A revoked client has no token to compare, and begin refuses its request anyway.
		if client.State != stateRevoked && (!sameToken(client.Token, a.Token) || client.Address != a.Address) {
			return nil, errOtherAttempt
		}
		return nil, nil
	}
	storedKeys, stored, err := ex.store.loadAttempt(ctx, cmd.Client)
	switch {
	case err != nil:
		return nil, err
	case stored == nil:
		return nil, errAttemptOver
	case storedKeys != keys || stored.Address != a.Address || !bytes.Equal(stored.Token, a.Token):
		return nil, errOtherAttempt
	}
	device, err := ex.store.loadDevice(ctx, keys)
	switch {
	case err != nil:
		return nil, err
	case device == nil:
		return nil, errNoDevice
	case a.checkDevice(device) != nil:
		return nil, errAttemptOver
	}
	acceptsPairing := device.CheckOp(core.IfAttr(attrPairing, table.Number(1)), core.IfAttr(attrAddress, table.String(a.Address)))
	return []table.Op{acceptsPairing, {
		Action: table.Check, Key: attemptKey(cmd.Client),
		Conds: append(keys.ifStored(),
			table.IfEqual(attemptToken, table.Bytes(a.Token)), table.IfEqual(attemptAddress, table.String(a.Address))),
	}}, nil
}

// pairingRate counts a device's initial pairings in the current rate-limit window. It stores addresses
// as short hashes; see pairingTag.
type pairingRate struct {
	n           int64
	addressTag  string // the tag of the address that they came through
	networkTags string // the tags of the network addresses that they came from
}

// maxPairingTags bounds pairingRate.networkTags, in bytes: 128 network addresses.
const maxPairingTags = 128 * 5

// count counts a pairing, and reports whether it is the first from its network address. The count restarts when the
// device has changed its address, because the clients that have used it up do not know the new one.
func (r *pairingRate) count(address, network string) (newNetwork bool) {
	if addressTag := pairingTag(address); addressTag != r.addressTag {
		*r = pairingRate{addressTag: addressTag}
	}
	networkTag := pairingTag(network)
	newNetwork = !strings.Contains(r.networkTags, networkTag) && len(r.networkTags) < maxPairingTags
	if newNetwork {
		r.networkTags += networkTag
	}
	r.n++
	return newNetwork
}

// within reports whether the pairing that was counted last may begin. limit is that of all exchanges; 0 is none.
//
// Pairings have their share of the limit. Two network addresses could use that up and lock the
// owner out. So each further network address still gets one pairing, up to half of the limit.
func (r *pairingRate) within(limit int64, newNetwork bool) bool {
	allowed := pairingShare(limit, minPairings)
	if newNetwork {
		allowed = max(allowed, limit/2)
	}
	return limit == 0 || r.n <= allowed
}

// pairingTag returns four characters of a hash of s, and a space that separates tags.
func pairingTag(s string) string {
	sum := sha256.Sum256([]byte(s))
	return base64.StdEncoding.EncodeToString(sum[:3]) + " "
}

func pairingRateFrom(a table.Attrs) pairingRate {
	return pairingRate{a[attrPairBegan].Num(), a[attrPairVia].Str(), a[attrPairFrom].Str()}
}

func (r pairingRate) put(a table.Attrs) {
	a[attrPairBegan] = table.Number(r.n)
	a[attrPairVia] = table.String(r.addressTag)
	a[attrPairFrom] = table.String(r.networkTags)
}
