package history

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file encodes and decodes Skald's protobuf frames without the generated code, so that the checker shares
// nothing with the relay.

// The fields of RelayFrame.
const (
	fChallenge protowire.Number = iota + 1
	fAuth
	fAuthOk
	fAuthError
	fAuthorize
	fAuthorizeOk
	fPairingStart
	fPairingReady
	fPairingStop
	fPairingStopOk
	fClientPaired
	fMessage
	fPeerOffline
	fPresenceRequest
	fPresenceList
	fPresenceEvent
	fError
)

func field(n protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, n, protowire.BytesType), slices.Concat(parts...))
}

func number(n protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, n, protowire.VarintType), v)
}

// proto is a RelayFrame: its kind, and the fields of the message in it.
type proto struct {
	kind    protowire.Number // 0 if it is malformed
	bytes   [5][]byte
	numbers [5]uint64
	list    [][]byte // all fields of bytes
}

// parseProto decodes the first field of a RelayFrame. The extension fields of AuthOk have numbers too large
// for proto's arrays, so fAcks is stored at index 0 and fMessageLimit at index 2.
func parseProto(b []byte) (p proto) {
	kind, typ, n := protowire.ConsumeTag(b)
	if n < 0 || typ != protowire.BytesType {
		return proto{}
	}
	for b, n = protowire.ConsumeBytes(b[n:]); n >= 0 && len(b) > 0; b = b[max(n, 0):] {
		at, typ, tag := protowire.ConsumeTag(b)
		if kind == fAuthOk && at == fAcks {
			at = 0 // which no field has
		}
		if kind == fAuthOk && at == fMessageLimit && p.numbers[0] == 1 { // only with acknowledged delivery
			at = 2
		}
		if tag < 0 || int(at) >= len(p.bytes) {
			return proto{}
		}
		b = b[tag:]
		if typ == protowire.VarintType {
			p.numbers[at], n = protowire.ConsumeVarint(b)
		} else {
			p.bytes[at], n = protowire.ConsumeBytes(b)
			p.list = append(p.list, p.bytes[at])
		}
	}
	if n >= 0 {
		p.kind = kind
	}
	return p
}

// fields are those of any message, by number. Each value is a []byte or a uint64.
type fields map[protowire.Number][]any

// parseFields stops at what is malformed.
func parseFields(b []byte) fields {
	all := fields{}
	for len(b) > 0 {
		at, typ, n := protowire.ConsumeField(b)
		if n < 0 {
			break
		}
		switch value := b[protowire.SizeTag(at):n]; typ {
		case protowire.VarintType:
			v, _ := protowire.ConsumeVarint(value)
			all[at] = append(all[at], v)
		case protowire.BytesType:
			v, _ := protowire.ConsumeBytes(value)
			all[at] = append(all[at], v)
		default:
		}
		b = b[n:]
	}
	return all
}

func valueOf[T any](f fields, n protowire.Number) (v T) {
	if f.has(n) {
		v, _ = f[n][0].(T)
	}
	return v
}

func (f fields) has(n protowire.Number) bool       { return len(f[n]) > 0 }
func (f fields) number(n protowire.Number) uint64  { return valueOf[uint64](f, n) }
func (f fields) bytes(n protowire.Number) []byte   { return valueOf[[]byte](f, n) }
func (f fields) message(n protowire.Number) fields { return parseFields(f.bytes(n)) }

func (f fields) messages(n protowire.Number) (all []fields) {
	for _, v := range f[n] {
		b, _ := v.([]byte)
		all = append(all, parseFields(b))
	}
	return all
}
