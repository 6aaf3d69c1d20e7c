package skaldclient

import "blindpost/shared/client/skald"

// Constants of package [skald].
const (
	AgentToClient             = skald.AgentToClient
	ClientToAgent             = skald.ClientToAgent
	CodeBadRequest            = skald.CodeBadRequest
	CodeChallengeTimeout      = skald.CodeChallengeTimeout
	CodeInvalidSignature      = skald.CodeInvalidSignature
	CodeNotFound              = skald.CodeNotFound
	CodePairingClosed         = skald.CodePairingClosed
	CodePayloadTooLarge       = skald.CodePayloadTooLarge
	CodeQueueFull             = skald.CodeQueueFull
	CodeRateLimited           = skald.CodeRateLimited
	CodeUnauthorized          = skald.CodeUnauthorized
	DefaultPairingTTL         = skald.DefaultPairingTTL
	DefaultPath               = skald.DefaultPath
	Freshness                 = skald.Freshness
	KeySize                   = skald.KeySize
	KindAck                   = skald.KindAck
	KindApprovalResponse      = skald.KindApprovalResponse
	KindClarificationResponse = skald.KindClarificationResponse
	KindElicitationResponse   = skald.KindElicitationResponse
	KindHello                 = skald.KindHello
	KindInboxRequest          = skald.KindInboxRequest
	KindInboxUpdate           = skald.KindInboxUpdate
	KindLogout                = skald.KindLogout
	KindNotification          = skald.KindNotification
	MaxLiveCiphertext         = skald.MaxLiveCiphertext
	MaxPairingTTL             = skald.MaxPairingTTL
	MaxPlaintext              = skald.MaxPlaintext
	MaxStoredCiphertext       = skald.MaxStoredCiphertext
	NonceSize                 = skald.NonceSize
	PlatformAndroid           = skald.PlatformAndroid
	PlatformIOS               = skald.PlatformIOS
	PlatformUnspecified       = skald.PlatformUnspecified
	RoleAgent                 = skald.RoleAgent
	RoleClient                = skald.RoleClient
	SignatureSize             = skald.SignatureSize
	StatusAuthorized          = skald.StatusAuthorized
	StatusDenied              = skald.StatusDenied
	StatusPending             = skald.StatusPending
	StatusRevoked             = skald.StatusRevoked
	TagSize                   = skald.TagSize
)

// Errors of package [skald].
var (
	ErrFraming      = skald.ErrFraming
	ErrKeyChanged   = skald.ErrKeyChanged
	ErrLocked       = skald.ErrLocked
	ErrNoState      = skald.ErrNoState
	ErrNotConnected = skald.ErrNotConnected
	ErrNotPaired    = skald.ErrNotPaired
	ErrOpen         = skald.ErrOpen
	ErrPayload      = skald.ErrPayload
	ErrProtocol     = skald.ErrProtocol
	ErrReplaced     = skald.ErrReplaced
	ErrReplay       = skald.ErrReplay
	ErrRevoked      = skald.ErrRevoked
	ErrRunning      = skald.ErrRunning
	ErrSilent       = skald.ErrSilent
	ErrState        = skald.ErrState
	ErrTooLarge     = skald.ErrTooLarge
	ErrUnknownPeer  = skald.ErrUnknownPeer
)

// Functions of package [skald].
var (
	AAD               = skald.AAD
	AgentAuth         = skald.AgentAuth
	ClientAuth        = skald.ClientAuth
	Dial              = skald.Dial
	EncodeMessage     = skald.EncodeMessage
	Frame             = skald.Frame
	GenerateIdentity  = skald.GenerateIdentity
	IsCode            = skald.IsCode
	MessageFrame      = skald.MessageFrame
	NamespaceOf       = skald.NamespaceOf
	NewAck            = skald.NewAck
	NewIdentity       = skald.NewIdentity
	NewPayload        = skald.NewPayload
	NewSession        = skald.NewSession
	NewUUID           = skald.NewUUID
	Nonce             = skald.Nonce
	PairingAuth       = skald.PairingAuth
	ParseNonce        = skald.ParseNonce
	ParsePairingQR    = skald.ParsePairingQR
	ParsePayload      = skald.ParsePayload
	ParsePublicKey    = skald.ParsePublicKey
	ParsePublicKeyHex = skald.ParsePublicKeyHex
	ToChannel         = skald.ToChannel
	Unframe           = skald.Unframe
)

// Types of package [skald].
type (
	// AuthFunc is [skald.AuthFunc].
	AuthFunc = skald.AuthFunc
	// Backoff is [skald.Backoff].
	Backoff = skald.Backoff
	// Client is [skald.Client].
	Client = skald.Client
	// CloseError is [skald.CloseError].
	CloseError = skald.CloseError
	// Conn is [skald.Conn].
	Conn = skald.Conn
	// Connected is [skald.Connected].
	Connected = skald.Connected
	// Declared is [skald.Declared].
	Declared = skald.Declared
	// DialOptions is [skald.DialOptions].
	DialOptions = skald.DialOptions
	// Direction is [skald.Direction].
	Direction = skald.Direction
	// Disconnected is [skald.Disconnected].
	Disconnected = skald.Disconnected
	// Dropped is [skald.Dropped].
	Dropped = skald.Dropped
	// Event is [skald.Event].
	Event = skald.Event
	// ExchangeKey is [skald.ExchangeKey].
	ExchangeKey = skald.ExchangeKey
	// Fault is [skald.Fault].
	Fault = skald.Fault
	// Identity is [skald.Identity].
	Identity = skald.Identity
	// Kind is [skald.Kind].
	Kind = skald.Kind
	// Message is [skald.Message].
	Message = skald.Message
	// NamespaceID is [skald.NamespaceID].
	NamespaceID = skald.NamespaceID
	// Pairing is [skald.Pairing].
	Pairing = skald.Pairing
	// PairingQR is [skald.PairingQR].
	PairingQR = skald.PairingQR
	// PairingRequest is [skald.PairingRequest].
	PairingRequest = skald.PairingRequest
	// PairingRequested is [skald.PairingRequested].
	PairingRequested = skald.PairingRequested
	// PairingToken is [skald.PairingToken].
	PairingToken = skald.PairingToken
	// Payload is [skald.Payload].
	Payload = skald.Payload
	// Peer is [skald.Peer].
	Peer = skald.Peer
	// PeerOffline is [skald.PeerOffline].
	PeerOffline = skald.PeerOffline
	// PeerState is [skald.PeerState].
	PeerState = skald.PeerState
	// Platform is [skald.Platform].
	Platform = skald.Platform
	// PresenceChange is [skald.PresenceChange].
	PresenceChange = skald.PresenceChange
	// PublicKey is [skald.PublicKey].
	PublicKey = skald.PublicKey
	// RelayError is [skald.RelayError].
	RelayError = skald.RelayError
	// Role is [skald.Role].
	Role = skald.Role
	// Sealed is [skald.Sealed].
	Sealed = skald.Sealed
	// SealedMessage is [skald.SealedMessage].
	SealedMessage = skald.SealedMessage
	// Seed is [skald.Seed].
	Seed = skald.Seed
	// Session is [skald.Session].
	Session = skald.Session
	// Status is [skald.Status].
	Status = skald.Status
	// Window is [skald.Window].
	Window = skald.Window
)
