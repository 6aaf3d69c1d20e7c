package agentknock

// The attribute names of stored items. Existing installations have them in their tables, so the
// meaning of a name must never change.

// Attributes of a device's core.Member.
const (
	attrGreeted = "greet"   // epoch of the connection that was sent push_registration
	attrTakes   = "open"    // epoch of the connection that gets messages as they arrive; only older releases write it
	attrPush    = "push"    // state of the push registration
	attrToken   = "token"   // hash of the device's token
	attrAddress = "address" // where clients find the device
	attrPairing = "pairing" // 1: new pairings are accepted
)

// Attributes of an address, and of a pairing attempt: the device that it leads to.
const (
	attrDevice     = "d" // the id of the device
	attrGeneration = "g" // and its generation
)

// Further attributes of a pairing attempt.
const (
	attemptAddress = "ad" // the address that the client has called
	attemptToken   = "t"  // the hashed token of the client
)

// Attributes of a client.
const (
	clientState   = "st" // pending, active, suspended or revoked
	clientAddress = "ad" // the address by which it has paired
	clientToken   = "t"  // the hashed token; none when it is revoked
	clientChanged = "f"  // the id of the frame that has set the state last
	clientEpoch   = "ep" // the epoch of the device's connection on which that frame came
)

// Counters of a client and of a device, see usage.
const (
	attrOpen        = "no" // open exchanges
	attrBytes       = "nb" // bytes that wait for delivery
	attrRateCount   = "nw" // exchanges begun in the current rate-limit window
	attrRateStart   = "w"  // when the window has begun, in Unix milliseconds
	attrSeq         = "q"  // the number of the last exchange (devices only)
	attrChangeCount = "ch" // how often the counters were raised; see usage.Changes

	attrPairBegan = "pw" // initial pairings in the rate-limit window (devices only)
	attrPairVia   = "pv" // a hash of the address that they came through
	attrPairFrom  = "pn" // hashes of the network addresses that they came from
)

// Attributes of an exchange. The type record explains them.
const (
	exchangeClient        = "c"  // the id of the client
	exchangeSeq           = "q"  // its place in the order of acceptance
	exchangeVersion       = "v"  // how often it was changed
	exchangePhase         = "ph" // the number of its Phase
	exchangeRequest       = "rq" // the Delivery of its request
	exchangeResponse      = "rs" // the Delivery of its response
	exchangeCompletion    = "cp" // the Delivery of its completion
	exchangeResumed       = "hd" // 1 when the client has asked for the state since its last message
	exchangeBehind        = "bh" // 1: the device did not ack the waiting message in time
	exchangeLastRepost    = "rm" // what was last posted to the device again, and where; see exchangeRecord.LastRepost
	exchangeAddress       = "ad" // of an initial pairing: the address
	exchangeNetwork       = "nt" // and the network address from which it came
	exchangeClientFrame   = "fc" // the id of the frame of the client that has changed it last
	exchangeDeviceFrame   = "fd" // the id of the frame of the device that has changed it last
	exchangeConnAt        = "ca" // when its newest connection was opened, in Unix milliseconds
	exchangeDeadline      = "dl" // when it expires, in Unix milliseconds
	exchangeEnded         = "en" // when it was settled or has expired, in Unix milliseconds
	exchangePlaceholderAt = "fe" // only in a placeholder: the resume's time, in Unix milliseconds
	exchangeSize          = "z." // prefix of the size of a payload, before its kind
)

// exchangeConns are the connections of its client that an exchange is associated with, the
// newest first.
var exchangeConns = [maxConns]string{"cn", "cn1", "cn2", "cn3"}

// Attributes of an entry in the index of live exchanges. Two more are named "request" and
// "completion", and are 1 if that message is waiting for the device.
const (
	openID       = "x"  // the id of the exchange
	openClient   = "c"  // the id of the client
	openBytes    = "b"  // the size of its payloads
	openDeadline = "dl" // when it expires, in Unix milliseconds
	openAddress  = "a"  // of an initial pairing: the address
	openNetwork  = "w"  // and the network address from which it came
	openBehind   = "h"  // 1 if the exchange is delivered last, because the device did not ack in time
)

// payloadBody is the attribute of a payload item: the payload.
const payloadBody = "p"

// Attributes of an open connection of a client.
const (
	socketClient = "c"  // the id of the client
	socketConn   = "n"  // the id of the connection
	socketAt     = "at" // when the connection was made, in Unix milliseconds
)
