package deploytest

import (
	"encoding/json"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file has no build tag, so that `make test` notices a key that a guide prints and no scenario deploys.

const (
	root    = "../../.."
	account = "000000000000"

	clientsRegion = "me-south-1" // which has budgets
	domainRegion  = "eu-central-2"
	teamRegion    = "af-south-1"
	edgeDomain    = "edge.example.org"
	binaryDomain  = "binary.example.org"
)

// keySet holds the keys of one stack in options_test.go or team_test.go.
type keySet struct {
	household string // a file in infra/households, whose keys it has too
	keys      map[string]any
}

// fromScenario stands for a value that only the running scenario knows.
const fromScenario = "FROM_SCENARIO"

var clientsOptions = keySet{keys: map[string]any{
	"personal":         true,
	"brake":            true,
	"brake-allowance":  200,
	"budget-email":     "you@example.org",
	"alarm-email":      "you@example.org",
	"dashboard":        true,
	"control":          true,
	"edge":             true,
	"binary-front":     true,
	"binary-domain":    binaryDomain,
	"binary-machine":   "t4g.micro",
	"aelos-secret-arn": fromScenario,
	"sns-ios-arn":      "arn:aws:sns:" + clientsRegion + ":" + account + ":app/APNS/my-app",
	"sns-android-arn":  "arn:aws:sns:" + clientsRegion + ":" + account + ":app/GCM/my-app",
}}

var domainOptions = keySet{household: "1000.json", keys: map[string]any{
	"stack-name":       "Second",
	"admission":        "ask",
	"control":          true,
	"quota":            "members=3,messages-per-day=500,pro:messages-per-day=5000",
	"alarms":           "all",
	"alarm-topic-arn":  "arn:aws:sns:" + domainRegion + ":" + account + ":on-call",
	"domain":           edgeDomain,
	"edge":             true,
	"app":              false,
	"certificate-arn":  "arn:aws:acm:us-east-1:" + account + ":certificate/relay",
	"aelos-secret-arn": fromScenario,
	// The scenario verifies three times within a minute.
	"connections-per-ip": 200,
}}

var largeOptions = keySet{household: "200000.json", keys: map[string]any{
	"message-ttl": "14d",
	"mailbox-cap": 150,
	"table-name":  "Blindpost-Restored",
	"fronts":      "https://frames.example.org:8443",
	"access-log":  false,
	// The scenario verifies twice and checks its front within a minute.
	"connections-per-ip": 200,
}}

// The verification of edge and of the topic needs more of the pipeline's policy than that of the example does.
var teamOptions = keySet{keys: map[string]any{
	"access-log":         true,
	"api-logging-role":   false,
	"admitted":           fromScenario,
	"alarm-topic-arn":    "arn:aws:sns:" + teamRegion + ":" + account + ":on-call",
	"edge":               true,
	"connections-per-ip": 200,
}}

// context returns the keys as they stand in cdk.json.
func (o keySet) context(t *testing.T) map[string]any {
	t.Helper()
	file := struct{ Context map[string]any }{map[string]any{}}
	if o.household != "" {
		must(t, json.Unmarshal([]byte(readFile(t, "infra/households/"+o.household)), &file))
	}
	for name, value := range o.keys {
		file.Context["blindpost:"+name] = value
	}
	return file.Context
}

const testingPage = "docs/development/testing.md"

var (
	printedKey = regexp.MustCompile("(?:[\"'`]|-c )(blindpost:[a-z][a-z0-9-]*)")
	excusedKey = regexp.MustCompile("`(blindpost:[a-z0-9-]+)`\\s+is\\s+not\\s+deployed,\\s+because\\s+\\S")
)

func TestEveryPrintedKeyIsDeployed(t *testing.T) {
	known := keysIn(readFile(t, testingPage), excusedKey)
	var households []string
	for _, o := range []keySet{clientsOptions, domainOptions, largeOptions, teamOptions} {
		known = slices.AppendSeq(known, maps.Keys(o.context(t)))
		households = append(households, o.household)
	}
	printed := 0
	for _, page := range guides(t) {
		for _, key := range keysIn(readFile(t, page), printedKey) {
			printed++
			if !slices.Contains(known, key) {
				t.Errorf("%s prints %s. Add it to a stack in keys_test.go, or write in %s: `%[2]s` is not deployed, because ...", page, key, testingPage)
			}
		}
	}
	if printed == 0 {
		t.Error("no guide seems to print a key")
	}
	files, err := os.ReadDir(filepath.Join(root, "infra/households"))
	must(t, err)
	for _, file := range files {
		if !slices.Contains(households, file.Name()) {
			t.Errorf("no stack in keys_test.go has infra/households/%s", file.Name())
		}
	}
}

func TestKeysAreFoundInEachSpelling(t *testing.T) {
	const page = "\"blindpost:a-1\": true, `blindpost:b`, ARGS='-c blindpost:c=2', `blindpost:NAME`, chown blindpost:blindpost.\n" +
		"`blindpost:d` is not deployed,\n  because it boots. `blindpost:e` is not deployed."
	if got, want := strings.Join(keysIn(page, printedKey), " "), "blindpost:a-1 blindpost:b blindpost:c blindpost:d blindpost:e"; got != want {
		t.Errorf("the printed keys are %s, want %s", got, want)
	}
	if got := keysIn(page, excusedKey); !slices.Equal(got, []string{"blindpost:d"}) {
		t.Errorf("the keys with a reason are %v, want blindpost:d", got)
	}
}

func keysIn(text string, pattern *regexp.Regexp) (keys []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		keys = append(keys, match[1])
	}
	return keys
}

// guides returns the pages for users and operators.
func guides(t *testing.T) []string {
	t.Helper()
	pages := []string{"README.md", "infra/README.md"}
	must(t, fs.WalkDir(os.DirFS(root), "docs", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") && !strings.HasPrefix(name, "docs/development/") {
			pages = append(pages, name)
		}
		return err
	}))
	return pages
}

// readFile returns a file of the repository.
func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
