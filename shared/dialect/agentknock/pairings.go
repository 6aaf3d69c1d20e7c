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
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/table"
)

// Every client that knows the address of a device can begin pairings. So they may use a part
// of the limits of the device only (see share), one network address may have a few open, and
// the newest from another one finds a place in any case: it takes that of an older one.

// pairingsPerNetwork is how many pairings of a device are open at once from one network
// address.
const pairingsPerNetwork = 8

// networkOf is what counts as one network address.
func networkOf(ip netip.Addr) string {
	if site := gateway.Site(ip); site.IsValid() {
		return site.String()
	}
	return limit.AddressKey(ip)
}

// makeRoom evicts an older pairing if a new one (open is 1) or a further message does not fit. It
// returns table.ErrCondition after an eviction, so that the caller reads again, and errFull if there is
// nothing to evict. The caller writes on condition that the counters it read before are unchanged.
func (ex *exchanges) makeRoom(ctx context.Context, h deviceKeys, x *record, open, bytes int64) error {
	all, err := ex.store.listOpen(ctx, h)
	if err != nil {
		return err
	}
	lim := ex.limits.Load()
	have, pairs := totals(all), usage{}
	held := map[string]int64{x.Network: open}
	var others []entry
	for _, e := range all {
		if e.address == "" {
			continue
		}
		pairs.Open, pairs.Bytes = pairs.Open+1, pairs.Bytes+e.bytes
		held[e.network]++
		if e.id != x.ID {
			others = append(others, e)
		}
	}
	crowded := held[x.Network] > pairingsPerNetwork
	heavy := over(have.Bytes, bytes, lim.DeviceStoredBytes) || over(pairs.Bytes, bytes, share(lim.DeviceStoredBytes, MaxFrame))
	many := over(have.Open, open, lim.DeviceOpenExchanges) || over(pairs.Open, open, share(lim.DeviceOpenExchanges, minPairings))
	if !crowded && !heavy && !many {
		return nil
	}
	if len(others) == 0 {
		return errFull
	}
	first := func(a, b bool) int { return cmp.Compare(number(b), number(a)) }
	goes := slices.MinFunc(others, func(a, b entry) int {
		return cmp.Or(
			first(crowded && a.network == x.Network, crowded && b.network == x.Network),
			cmp.Compare(held[b.network], held[a.network]), // the network with the most gives one up
			first(a.network == x.Network, b.network == x.Network),
			first(a.request, b.request), // the device has not acknowledged it
			first(heavy && a.bytes > b.bytes, heavy && b.bytes > a.bytes),
			cmp.Compare(a.seq(), b.seq()),
		)
	})
	return cmp.Or(ex.endPairing(ctx, h, goes, End), table.ErrCondition)
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

// endPairing ends a pairing's exchange and notifies its client, best effort. A device that has the
// request learns of it with its next frame about it.
func (ex *exchanges) endPairing(ctx context.Context, h deviceKeys, e entry, how Event) error {
	of := scope{Client: e.client, Request: e.id}
	out, err := ex.apply(ctx, h, command{scope: of, event: how})
	if err != nil || out.verdict != Changed {
		return err
	}
	if err := ex.outbox.notifyClient(ctx, out.x, inactiveFrame(of)); err != nil {
		ex.core.Log.WarnContext(ctx, "failed to tell a client that its pairing has ended", "device", short(h.device), "error", err)
	}
	return nil
}

// endUnackedPairings ends the pairings that the device has not acked, except those at the address but.
// No new one can begin meanwhile, see attemptConditions.
func (ex *exchanges) endUnackedPairings(ctx context.Context, h deviceKeys, but string) error {
	release, err := ex.store.lockDevice(ctx, h)
	if err != nil {
		return err
	}
	defer release()
	all, err := ex.store.listOpen(ctx, h)
	if err != nil {
		return err
	}
	for _, e := range all {
		if e.address == "" || e.address == but || !e.request {
			continue
		}
		if err := ex.endPairing(ctx, h, e, Unwanted); err != nil {
			return err
		}
	}
	return nil
}

// Errors of a connection for an initial pairing whose attempt has expired.
var (
	errAttemptOver  = errors.New("the pairing attempt is over")
	errOtherAttempt = errors.New("the request id is bound to another address or token")
)

// attemptConditions checks that a connection's pairing attempt is still valid: it matches the client,
// or, while there is none, it is the stored attempt and the device accepts pairings at its address. The
// transaction that creates the client must include the returned checks.
func (ex *exchanges) attemptConditions(ctx context.Context, h deviceKeys, m command, client *clientRecord) ([]table.Op, error) {
	a := m.pairing
	if client != nil {
		if client.State != stateRevoked && (!sameToken(client.Token, a.Token) || client.Address != a.Address) {
			return nil, errOtherAttempt
		}
		return nil, nil
	}
	at, kept, err := ex.store.loadAttempt(ctx, m.Client)
	switch {
	case err != nil:
		return nil, err
	case kept == nil:
		return nil, errAttemptOver
	case at != h || kept.Address != a.Address || !bytes.Equal(kept.Token, a.Token):
		return nil, errOtherAttempt
	}
	device, err := ex.store.loadDevice(ctx, h)
	switch {
	case err != nil:
		return nil, err
	case device == nil:
		return nil, errNoDevice
	case a.unwanted(device) != nil:
		return nil, errAttemptOver
	}
	wanted := device.CheckOp(core.IfAttr(attrPairing, table.Number(1)), core.IfAttr(attrAddress, table.String(a.Address)))
	return []table.Op{wanted, {
		Action: table.Check, Key: attemptKey(m.Client),
		Conds: append(h.are(),
			table.IfEqual(attemptToken, table.Bytes(a.Token)), table.IfEqual(attemptAddress, table.String(a.Address))),
	}}, nil
}

// pairingRate counts the initial pairings of a device in the window of its exchanges.
type pairingRate struct {
	n    int64
	via  string // the tag of the address that they came through
	from string // the tags of the network addresses that they came from
}

// maxPairingTags bounds pairingRate.from, in bytes: 128 network addresses.
const maxPairingTags = 128 * 5

// take counts a pairing, and reports whether it may begin. limit is that of all exchanges; 0 is
// none.
//
// Pairings have their share of the limit. Two network addresses could use that up and keep the
// owner out. So each further one has one pairing, up to half of the limit. The count starts over
// at a new address of the device, which those clients do not know.
func (r *pairingRate) take(address, network string, limit int64) bool {
	if via := pairingTag(address); via != r.via {
		*r = pairingRate{via: via}
	}
	most := share(limit, minPairings)
	if from := pairingTag(network); !strings.Contains(r.from, from) && len(r.from) < maxPairingTags {
		r.from += from
		most = max(most, limit/2)
	}
	r.n++
	return limit == 0 || r.n <= most
}

func pairingTag(s string) string {
	sum := sha256.Sum256([]byte(s))
	return base64.StdEncoding.EncodeToString(sum[:3]) + " "
}

func pairingRateFrom(a table.Attrs) pairingRate {
	return pairingRate{a[attrPairBegan].Num(), a[attrPairVia].Str(), a[attrPairFrom].Str()}
}

func (r pairingRate) put(a table.Attrs) {
	a[attrPairBegan], a[attrPairVia], a[attrPairFrom] = table.Number(r.n), table.String(r.via), table.String(r.from)
}
