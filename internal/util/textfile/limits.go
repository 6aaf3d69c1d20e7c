package textfile

// The size limits of every kind of file, in bytes as stored. Each is far above real use,
// also in UTF-16, which doubles the size.
const (
	// MaxSettings is for a settings file. 100,000 admitted Skald ids take 7.5 MB.
	MaxSettings = 32 << 20
	// MaxAgentSettings is for the settings of a coding agent.
	MaxAgentSettings = 16 << 20
	// MaxNote is for the small files that Blindpost writes for itself, such as a marker or a service file.
	MaxNote = 1 << 20
	// MaxSecret is for a file with shared secrets or a token.
	MaxSecret = 64 << 10
	// MaxClients is for the list of a push gateway's clients: about 15,000.
	MaxClients = 1 << 20
	// MaxPEM is for certificates, CA bundles and private keys. The CA bundle of a Linux
	// distribution takes 220 KB, or 1.5 MB with the text form of each certificate.
	MaxPEM = 8 << 20
	// MaxJSON is for small JSON documents, such as a service account.
	MaxJSON = 1 << 20
	// MaxState is for the state file of a client: about 40,000 peers.
	MaxState = 16 << 20
	// MaxChecksum is for the checksum file of a backup.
	MaxChecksum = 1 << 20
	// MaxPasted is for a pairing code, a device token or a Web Push subscription.
	MaxPasted = 64 << 10
)
