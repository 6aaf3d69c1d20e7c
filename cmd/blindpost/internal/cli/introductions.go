package cli

// introduction is what the help of a command shows first.
type introduction struct {
	// example is safe to copy.
	example string
	// commonFlags come before the others, in this order and separated by spaces. A short list of flags needs none.
	commonFlags string
}

// introductions has an entry for each command that prints a help.
var introductions = map[string]introduction{
	"setup":  {"blindpost setup", "on relay region profile add-phone"},
	"ask":    {`blindpost ask "Deploy 4f2a to production?" && ./deploy.sh`, "detail timeout choice text phone"},
	"notify": {`blindpost notify --queue --priority high "The pool is degraded"`, "queue priority title url source"},
	"run":    {"blindpost run --on failure --expect-end 26h --title Backup -- ./backup.sh", "on expect-end title ask"},
	"expect": {`blindpost expect nas --within 15m "The NAS is silent"`, "within list cancel"},
	"hook":   {"blindpost hook install", "headless replies idle finished-after"},
	"away":   {"blindpost away 2h", ""},
	"back":   {"blindpost back", ""},
	"bridge": {"blindpost bridge", "print-token listen"},
	"mcp":    {"claude mcp add phone -- blindpost mcp", ""},

	"status": {"blindpost status", ""},
	"pair":   {"blindpost pair --relay wss://relay.example/v1/ws", "relay name replace ssh"},
	"phones": {"blindpost phones list", ""},
	"move":   {"blindpost move --relay wss://new.example/v1/ws", "relay remove-phones"},
	"export": {"blindpost export --state ci.json", ""},
	"daemon": {"blindpost daemon status", ""},

	"serve":    {"blindpost serve --listen :443 --acme-domain relay.example", ""},
	"aws":      {"blindpost aws deploy --region eu-central-1 --budget-email you@example.org", "region profile set budget-email admit"},
	"doctor":   {"blindpost doctor --relay wss://relay.example/v1/ws --quick", "relay aws quick"},
	"health":   {"blindpost health --config /etc/blindpost/blindpost.yaml", ""},
	"admin":    {"blindpost admin overview", "data-dir aws json"},
	"settings": {"blindpost settings check --config blindpost.yaml", ""},
	"migrate":  {"blindpost migrate --data-dir /var/lib/blindpost --to-table TABLE", "data-dir to-table from-table"},
	"push":     {"blindpost push test --platform ios --token-file phone.token --config relay.yaml", "platform token-file config"},
	"app":      {"blindpost app export site --relay wss://relay.example/v1/ws", ""},
	"cost":     {"blindpost cost --households 1,50", ""},

	"demo":   {"blindpost demo", ""},
	"agent":  {"blindpost agent --ca blindpost-data/tls/localhost.crt", "relay ca"},
	"client": {"blindpost client --pair @code.txt --ca blindpost-data/tls/localhost.crt", "pair ca name"},
	"bench":  {"blindpost bench --short", "short only json"},

	"version":    {"blindpost version", ""},
	"completion": {"source <(blindpost completion bash)", ""},
}
