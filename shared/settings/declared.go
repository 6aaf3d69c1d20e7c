package settings

// The groups, in the order in which they are listed.
var (
	general      = &Group{Title: "General", reader: Binary}
	trying       = &Group{Title: "The phone in the browser", More: true, reader: Binary}
	certificates = &Group{Title: "TLS (by default a self-signed certificate for localhost)", reader: Binary}
	authorities  = &Group{Title: "Certificates by ACME, from any authority", More: true, reader: Binary}
	limits       = &Group{Title: "Limits", reader: Binary | Handlers | Stack, reload: true}
	owning       = &Group{Title: "Quotas and the trail", More: true, reader: Binary | Handlers | Stack, reload: true}
	pushes       = &Group{Title: "Push", reader: Binary | Message | Sweeper | Stack}
	waking       = &Group{Title: "Push: who wakes phones (with the keys of the app, or a gateway)", More: true, reader: Binary | Sweeper | Stack}
	aelos        = &Group{Title: "Aelos (spoken at /v1/aelos if there is a secret)", reader: Binary | Handlers | Stack}
	transport    = &Group{Title: "Limits of the transport", More: true, reader: Binary}
	disk         = &Group{Title: "Disk", More: true, reader: Binary}
	pipes        = &Group{Title: "Limits of Skald pipes (at each front)", More: true, reader: Binary}
	knock        = &Group{Title: "Agentknock", More: true, reader: Binary | Connect | Stack}
	knockLimits  = &Group{Title: "Limits of Agentknock", More: true, reader: Binary | Handlers | Stack, reload: true}
	aelosLimits  = &Group{Title: "Limits of Aelos", More: true, reader: Binary | Handlers | Stack, reload: true}
	lambda       = &Group{Title: "Front of the AWS functions (the functions then have the limits, except max-live-frame and those of the transport)", More: true, reader: Binary}
	places       = &Group{Title: "Where clients connect to the stack", reader: Stack}
	keeping      = &Group{Title: "What the stack keeps", reader: Stack}
	loads        = &Group{Title: "How much the stack takes", reader: Stack}
	alarms       = &Group{Title: "Alarms of the stack", reader: Stack}
	binaryFront  = &Group{Title: "Binary front of the stack: what API Gateway cannot carry", reader: Stack}
	told         = &Group{Title: "What the stack tells its functions", reader: Handlers}

	groups = []*Group{general, trying, certificates, authorities, limits, pushes, aelos, waking, owning, transport, disk, pipes, knock, knockLimits, aelosLimits, lambda, places, keeping, loads, alarms, binaryFront, told}
)

// Bounds. A smaller frame might not hold an Auth with a long push token; a larger one would not fit into a table item with
// what the relay notes about it. The longest time is far below the overflow of a time.Duration.
const (
	smallFrame, largeFrame, anyFrame = "4KiB", "392KiB", "64MiB"
	moment, forever                  = "1ms", "36500d"
)

var (
	Config         = declare(general, file, "config", "", "YAML file with settings, one \"name: value\" a line")
	Listen         = declare(general, listener, "listen", ":8443", "address for clients")
	DataDir        = declare(general, folder, "data-dir", "blindpost-data", "folder for the database and certificates")
	MetricsListen  = declare(general, off, "metrics-listen", "127.0.0.1:9464", "address of the status page and of the metrics for Prometheus, or off")
	Pprof          = declare(general, boolean, "pprof", "false", "serve profiles under /debug/pprof/ on metrics-listen")
	LogLevel       = declare(general, level, "log-level", "info", "what is logged: debug, info, warn or error", readBy(AllReaders))
	LogFormat      = declare(general, word("auto", "text", "json"), "log-format", "auto", "text, json or auto (text in a terminal)")
	ShutdownSpread = declare(general, duration, "shutdown-spread", "5s", "time over which a shutdown closes connections", within("0s", "1h"))
)

var App = declare(trying, boolean, "app", "true", "serve the web app for phones at /app/", readBy(Binary|Connect|Stack))

var Try = declare(trying, boolean, "try", "", "serve a phone for browsers at /try/; if not set, only a relay for localhost does")

var (
	TLSCert        = declare(certificates, file, "tls-cert", "", "PEM file with the certificate chain; read again when it changes")
	TLSKey         = declare(certificates, file, "tls-key", "", "PEM file with the private key")
	ACMEDomains    = declare(certificates, domains, "acme-domain", "", "get certificates by ACME, at the start; the authority has to reach port 443, or acme-http-listen at port 80")
	ACMEEmail      = declare(authorities, text, "acme-email", "", "mail address that the authority may write to")
	ACMEDirectory  = declare(authorities, link, "acme-directory", "https://acme-v02.api.letsencrypt.org/directory", "URL of the directory of the authority, by default Let's Encrypt")
	ACMERoots      = declare(authorities, file, "acme-roots", "", "PEM file with the roots by which an authority of your own is known, such as step-ca")
	ACMEKeyID      = declare(authorities, text, "acme-eab-key-id", "", "key id that binds the account to one that you have with the authority, as ZeroSSL wants it")
	ACMEKeyFile    = declare(authorities, file, "acme-eab-key-file", "", "file with the key of acme-eab-key-id, in base64 as the authority shows it", secret)
	ACMEHTTPListen = declare(authorities, off, "acme-http-listen", "off", "address for the authority's HTTP-01 challenge, such as :80, or off; everything else there is sent to https")
	BehindProxy    = declare(certificates, networks, "behind-proxy", "", "proxies whose X-Forwarded-For and X-Forwarded-Proto are trusted; without a certificate the relay then takes plain HTTP from them")
)

var (
	MaxFrame           = declare(limits, size, "max-frame", "64KiB", "largest frame, except live messages", within(smallFrame, largeFrame), readBy(AllReaders&^Disconnect))
	MaxLiveFrame       = declare(limits, size, "max-live-frame", "512KiB", "largest frame of a live message; 96KiB where API Gateway is the only front", within(smallFrame, anyFrame))
	ChallengeTimeout   = declare(limits, duration, "challenge-timeout", "30s", "time to authenticate", within(moment, forever))
	MailboxCap         = declare(limits, count, "mailbox-cap", "200", "messages that wait for one recipient; 0: no limit")
	MessageTTL         = declare(limits, duration, "message-ttl", "7d", "time that a message waits before it is dropped", within(moment, forever))
	NamespaceTTL       = declare(limits, duration, "namespace-ttl", "7d", "time that a namespace lives without any connection; 0s: for ever", within("0s", forever))
	PairedNamespaceTTL = declare(owning, duration, "paired-namespace-ttl", "90d", "time that a pairing of Blindpost's own agents (ask, agent, the Go library) lives without any connection; an explicit namespace-ttl wins", within("1s", forever))
	ConnectionsPerIP   = declare(limits, count, "connections-per-ip", "30", "connections a minute from one address (IPv6: one /64); 0: no limit")
	ConnectionsPerSite = declare(limits, count, "connections-per-site", "300", "connections a minute from one IPv6 /48, the most that one site gets; 0: no limit")
	MessagesPerMinute  = declare(limits, count, "messages-per-minute", "60", "messages a minute on one connection; 0: no limit")
	ControlPerMinute   = declare(limits, count, "control-frames-per-minute", "60", "other frames a minute; 0: no limit")
	Admission          = declare(limits, admissions, "admission", "open", "who may begin something new: open (anybody), ask or list (whom the operator admits); one protocol: skald=ask")
	Admitted           = declare(limits, ids, "admitted", "", "ids that may begin something new, as `admin` shows them")
	Quota              = declare(owning, quotaRules, "quota", "", "what one namespace, device or boat may use: members, connections, stored-bytes, messages-per-day, bytes-per-day; as in members=5, or for one label family:members=20")
	Trail              = declare(owning, count, "trail", "30000", "entries of the trail of stored messages that are kept in memory, 104 bytes each; the functions log all of them instead; 0: no trail", within("0", "10000000"), once)
	PairingTTL         = declare(limits, duration, "pairing-ttl", "5m", "time of a pairing window that asks for no other", within("1s", forever))
	PairingTTLMax      = declare(limits, duration, "pairing-ttl-max", "10m", "longest time that a pairing window is open", within("1s", forever))
	ConnRecordTTL      = declare(limits, duration, "conn-record-ttl", "2h10m", "time after which the record of a connection is deleted if its end was never reported; API Gateway ends a connection after 2h", within("2h", forever), readBy(Handlers|Stack), once)
)

var (
	PushTitle = declare(pushes, pushed, "push-title", "Skald", "title of every push, whatever its content")
	PushBody  = declare(pushes, pushed, "push-body", "Action required", "text of every push")

	PushWakeInterval = declare(waking, duration, "push-wake-interval", "30s", "shortest time between two wakes of one phone, which are pushes without content", within("0s", forever), readBy(Binary|Handlers|Stack), reloaded, formerly("agentknock-wake-interval", AllReaders))
)

var (
	PushSilence = declare(waking, duration, "push-silence", "10s", "time after which a phone that seems connected, but does not acknowledge a stored message, gets a push; 0s: never. For published apps only where the front sees pongs", within("0s", forever), readBy(Binary|Handlers|Stack), reloaded)

	WebPush        = declare(waking, boolean, "web-push", "true", "wake the web app by Web Push; needs no account, and the relay makes its own key", readBy(Binary|Handlers|Stack))
	WebPushHosts   = declare(waking, hostPorts, "web-push-hosts", "", "push services that are allowed beside those of Chrome, Firefox, Safari and Edge, for example for UnifiedPush; they may have private addresses", readBy(Binary|Handlers|Stack))
	WebPushSubject = declare(waking, contact, "web-push-subject", "mailto:relay@example.org", "whom a push service may contact about this relay", readBy(Binary|Handlers|Stack))

	PushAPNsKeyFile     = declare(waking, file, "push-apns-key-file", "", "Apple's .p8 file with the key that signs pushes to iPhones; with it, the relay sends to APNs itself", readBy(Binary), secret)
	PushAPNsKeyARN      = declare(waking, secretARN, "push-apns-key-arn", "", "that key in Secrets Manager; with it, the relay sends to APNs itself and not through SNS", readBy(Sweeper|Stack), secret)
	PushAPNsKeyID       = declare(waking, appleID, "push-apns-key-id", "", "id of that key, ten characters")
	PushAPNsTeamID      = declare(waking, appleID, "push-apns-team-id", "", "id of the developer team, ten characters")
	PushAPNsTopic       = declare(waking, bundle, "push-apns-topic", "", "bundle id of the app")
	PushAPNsEnvironment = declare(waking, word("production", "sandbox"), "push-apns-environment", "production", "where the app's tokens come from: production (App Store, TestFlight) or sandbox (Xcode). A token that is not good there is tried in the other")
	PushFCMAccountFile  = declare(waking, file, "push-fcm-account-file", "", "JSON file with the key of a Firebase service account; with it, the relay sends to FCM itself", readBy(Binary), secret)
	PushFCMAccountARN   = declare(waking, secretARN, "push-fcm-account-arn", "", "that file in Secrets Manager; with it, the relay sends to FCM itself and not through SNS", readBy(Sweeper|Stack), secret)

	PushGateway            = declare(waking, endpoint, "push-gateway", "", "Blindpost that wakes the phones in place of this relay, which has no keys for their platform; https, and no content goes there")
	PushGatewayTokenFile   = declare(waking, file, "push-gateway-token-file", "", "file with the bearer token for push-gateway, from its operator", readBy(Binary), secret)
	PushGatewayTokenARN    = declare(waking, secretARN, "push-gateway-token-arn", "", "that token in Secrets Manager", readBy(Sweeper|Stack), secret)
	PushGatewayClientsFile = declare(waking, file, "push-gateway-clients-file", "", "be a push gateway at /v1/push, for the clients in this file: each line has a name, a bearer token and a number of wakes a day; read again every 5m and on SIGHUP", readBy(Binary), secret)
)

var (
	PushAPNsURL = declare(waking, endpoint, "push-apns-url", "", "another address of APNs, for both environments")
	PushFCMURL  = declare(waking, endpoint, "push-fcm-url", "", "another address of FCM")
)

var (
	AelosSecretFile = declare(aelos, file, "aelos-secret-file", "", "file with the secret that signs admission tokens, or with two of them; read again every 5m and on SIGHUP", readBy(Binary|Handlers), secret)
	AelosSecretARN  = declare(aelos, secretARN, "aelos-secret-arn", "", "that secret in Secrets Manager, instead of a file", readBy(Handlers|Stack), secret)
	AelosPath       = declare(aelos, widePath, "aelos-path", "", "another path for Aelos, besides /v1/aelos")
	AelosController = declare(aelos, trimmedLine, "aelos-controller", "ctl=true", "claim=value of a token whose viewer may send commands")
)

var (
	IdleTimeout     = declare(transport, duration, "idle-timeout", "2m", "time of silence after which a connection is closed", within(moment, forever))
	PingInterval    = declare(transport, duration, "ping-interval", "30s", "time between two pings", within(moment, forever))
	SendBuffer      = declare(transport, size, "send-buffer", "4MiB", "bytes that wait for one slow reader before it is closed", within(smallFrame, "1GiB"))
	UnsentBytes     = declare(transport, size, "unsent-bytes", "0", "bytes that wait for all slow readers together, with what the kernel holds for them, before the one with the most is closed; 0: a quarter of the memory of the machine or container", within("0", "1024GiB"))
	WriteTimeout    = declare(transport, duration, "write-timeout", "10s", "time that a reader may take for 64 KiB", within(moment, forever))
	PingsPerMinute  = declare(transport, count, "pings-per-minute", "120", "pings a minute on one connection, with other frames that carry nothing; 0: no limit")
	Origins         = declare(transport, origins, "origins", "", "origins of web pages that may connect, such as https://app.example.org; without any, all may")
	MaxConnections  = declare(transport, count, "max-connections", "0", "open WebSocket connections, and with a few more all sockets; 0: as many as the limit of open files (ulimit -n) leaves room for", within("0", "1073741824"))
	SocketsPerIP    = declare(transport, count, "sockets-per-ip", "100", "open sockets of one address (IPv6: one /64; a /48 has four times that), whatever they speak; 0: no limit, which is the default where connections-per-ip is 0", within("0", "1073741824"))
	HandshakesPerIP = declare(transport, count, "handshakes-per-ip", "16", "TLS handshakes of one address that compute or wait at a time, and as many signatures, tokens and attestations that are checked; 0: no limit", within("0", "1073741824"))
)

var DatabaseMax = declare(disk, size, "database-max", "0", "largest size of the database file, at least 16MiB; 0: half of what the disk has free for it at the start", within("0", "65536GiB"))

var (
	PipesPerNamespace = declare(pipes, count, "pipes-per-namespace", "8", "pipes of one namespace at a time; 0: none", within("0", "1000000"))
	PipeHalfOpen      = declare(pipes, duration, "pipe-half-open", "30s", "time that a connection may take to become a side of a pipe, and then waits for the other side", within(moment, forever))
	PipeIdle          = declare(pipes, duration, "pipe-idle", "2m", "time after which a pipe that passes nothing on is closed", within(moment, forever))
	PipeMaxFrame      = declare(pipes, size, "pipe-max-frame", "1MiB", "largest message in a pipe", within(smallFrame, "1GiB"))
	PipeRate          = declare(pipes, size, "pipe-bytes-per-second", "0", "bytes a second in each direction of a pipe; 0: no limit")
)

var (
	KnockAttestation = declare(knock, word("off", "check", "require"), "agentknock-attestation", "off", "Android key attestation of a device that claims its id: off ignores it, check refuses a bad one, require demands a good one")
	KnockRoots       = declare(knock, file, "agentknock-attestation-roots", "", "PEM file with the root certificates that attestations must chain to")

	KnockClientExchangesPerMinute = declare(knockLimits, count, "agentknock-client-exchanges-per-minute", "60", "new exchanges a minute of one client; 0: no limit")
	KnockDeviceExchangesPerMinute = declare(knockLimits, count, "agentknock-device-exchanges-per-minute", "240", "new exchanges a minute of all clients of one device; 0: no limit")
	KnockClientOpenExchanges      = declare(knockLimits, count, "agentknock-client-open-exchanges", "64", "open exchanges of one client; 0: no limit")
	KnockDeviceOpenExchanges      = declare(knockLimits, count, "agentknock-device-open-exchanges", "256", "open exchanges of one device; 0: no limit")
	KnockClientStoredBytes        = declare(knockLimits, size, "agentknock-client-stored-bytes", "8MiB", "bytes that wait for delivery, of one client; 0: no limit")
	KnockDeviceStoredBytes        = declare(knockLimits, size, "agentknock-device-stored-bytes", "32MiB", "bytes that wait for delivery, of one device; 0: no limit")
	KnockDeviceOutstanding        = declare(knockLimits, count, "agentknock-device-outstanding", "32", "frames that may be on their way to a device before it has acknowledged them; a quarter of them are for answers, initial pairings have at most a quarter", within("4", "1000000"))
	KnockFramesPerMinute          = declare(knockLimits, count, "agentknock-frames-per-minute", "1200", "frames a minute on one connection; 0: no limit")
	KnockConnectionsPerMinute     = declare(knockLimits, count, "agentknock-connections-per-minute", "120", "connections a minute of one client or device that shows its token, which then does not count against connections-per-ip; 0: no limit")
	KnockExchangeTTL              = declare(knockLimits, duration, "agentknock-exchange-ttl", "24h", "time that an exchange stays open without any activity", within(moment, forever))
	KnockRecoveryTTL              = declare(knockLimits, duration, "agentknock-recovery-ttl", "24h", "time that the state of an exchange can be asked for after its end", within("0s", forever))
	KnockPairingTTL               = declare(knockLimits, duration, "agentknock-pairing-ttl", "1h", "time that an admitted pairing attempt can be resumed", within(moment, forever))
	KnockClaimTTL                 = declare(knockLimits, duration, "agentknock-claim-ttl", "7d", "time after which a device that was claimed and has never connected is deleted; 0s: never", within("0s", forever))
)

// A smaller frame might not hold a hello; above the largest number of viewers their list would not fit into a table item.
var (
	AelosMaxFrame         = declare(aelosLimits, size, "aelos-max-frame", "64KiB", "largest frame; at most 96KiB on AWS", within("2KiB", "1MiB"))
	AelosMaxViewers       = declare(aelosLimits, count, "aelos-max-viewers", "8", "viewers of one boat at a time", within("1", "1000"))
	AelosHelloTimeout     = declare(aelosLimits, duration, "aelos-hello-timeout", "5s", "time to say hello", within(moment, forever))
	AelosPingInterval     = declare(aelosLimits, duration, "aelos-ping-interval", "15s", "time between two pings on a new Aelos connection", within(moment, forever))
	AelosIdleTimeout      = declare(aelosLimits, duration, "aelos-idle-timeout", "45s", "time of silence after which a new Aelos connection is closed", within(moment, forever))
	AelosClockLeeway      = declare(aelosLimits, duration, "aelos-clock-leeway", "0s", "time by which the clock of the token minter may differ", within("0s", forever))
	AelosBoatFrames       = declare(aelosLimits, count, "aelos-boat-frames-per-minute", "1500", "snapshots a minute of one boat, and as many other frames; 0: no limit")
	AelosViewerFrames     = declare(aelosLimits, count, "aelos-viewer-frames-per-minute", "120", "frames a minute of one viewer, except commands; 0: no limit")
	AelosCommands         = declare(aelosLimits, count, "aelos-commands-per-minute", "60", "commands a minute of one viewer; 0: no limit")
	AelosCommandBytes     = declare(aelosLimits, size, "aelos-command-bytes-per-minute", "256KiB", "bytes of commands a minute of one user; 0: no limit")
	AelosMaxHandshake     = declare(aelosLimits, size, "aelos-max-handshake", "4KiB", "largest handshake frame (hs1, hs2), 512 or more; 0: aelos-max-frame")
	AelosHandshakes       = declare(aelosLimits, count, "aelos-handshakes-per-minute", "120", "handshakes a minute with one boat; one user may make a quarter of them; 0: no limit")
	AelosMaxViewersPerSub = declare(aelosLimits, count, "aelos-max-viewers-per-user", "0", "viewers of one boat by one user; 0: no limit")
	AelosMaxTokenLife     = declare(aelosLimits, duration, "aelos-max-token-life", "0s", "longest remaining life of a token; 0s: no limit", within("0s", forever))
)

// The names of the functions are those in the stack, by which `sam local start-lambda` knows them as well.
var (
	Lambda             = declare(lambda, link, "lambda", "", "URL of the Lambda API, https://lambda.REGION.amazonaws.com; requests to a stand-in such as sam local start-lambda are not signed")
	LambdaRegion       = declare(lambda, text, "lambda-region", "", "region of the Lambda API; by default that in its URL")
	LambdaConnect      = declare(lambda, filled, "lambda-connect", "Connect", "name or ARN of the function connect, which is an output of the stack")
	LambdaMessage      = declare(lambda, filled, "lambda-message", "Message", "name or ARN of the function message")
	LambdaDisconnect   = declare(lambda, filled, "lambda-disconnect", "Disconnect", "name or ARN of the function disconnect")
	LambdaIngress      = declare(lambda, fifo, "lambda-ingress", "", "ingress queue to put frames in, instead of calling the function message")
	LambdaTimeout      = declare(lambda, duration, "lambda-timeout", "29s", "time that a call of a function may take, retries included", within(moment, forever))
	PathParameter      = declare(lambda, filled, "path-parameter", "p", "query parameter in which this front or CloudFront gives the path to functions/connect", readBy(Binary|Connect|Stack), formerly("lambda-path-parameter", AllReaders))
	CallbackListen     = declare(lambda, listener, "callback-listen", "127.0.0.1:8444", "address for callbacks: calls by which the functions act on connections")
	CallbackURL        = declare(lambda, endpoint, "callback-url", "", "URL at which the functions reach this process, one of their fronts; by default that of callback-listen")
	CallbackTLSCert    = declare(lambda, file, "callback-tls-cert", "", "PEM file with the certificate chain for callbacks; without it, and unless acme-domain has the host of callback-url, they are plain HTTP")
	CallbackTLSKey     = declare(lambda, file, "callback-tls-key", "", "PEM file with the private key of callback-tls-cert")
	CallbackSecretFile = declare(lambda, file, "callback-secret-file", "", "file with the secret that the functions send with callbacks. For the front, the default is callback-secret in data-dir, made at the first start", secret, readBy(Binary|Handlers), formerly("front-secret-file", AllReaders))
	CallbackSecretARN  = declare(lambda, secretARN, "callback-secret-arn", "", "that secret in Secrets Manager, instead of a file", secret, readBy(Binary|Handlers), formerly("front-secret-arn", AllReaders))
)
