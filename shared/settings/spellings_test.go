package settings

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

var (
	skaldID = "skald/" + strings.Repeat("ab", 32)
	knockID = "agentknock/01KJME0000DEV1CE0000000000"
)

var spellings = []struct {
	setting Named
	want    string // as fmt prints the value, with %q for a list of texts
	texts   []string
}{
	{Try, "true", []string{"yes", "On", "TRUE", "y", `"true"`, "true\r"}},
	{Try, "false", []string{"no", "OFF", "0"}},
	{LogFormat, "json", []string{"JSON", " json "}},
	{LogLevel, "WARN", []string{"Warning", "warn"}},
	{MetricsListen, "", []string{"Off", "false", "none"}},
	{Listen, ":8443", []string{`":8443"`, " :8443"}},
	{MailboxCap, "10000", []string{"10_000", "'10000'"}},
	{MessageTTL, "1h0m0s", []string{"1 h", "1H", "1 hour", "60 min", "3600 seconds", "1\u00a0h"}},
	{MessageTTL, "1h30m0s", []string{"1h 30m", "1.5 hours", "1 hr 30 mins"}},
	{MessageTTL, "336h0m0s", []string{"14 days", "2w", "2 weeks", "13d 24h"}},
	{DatabaseMax, "1073741824", []string{"1Gi", "1 GiB", "1gib", "1024Mi", "1073741824 B"}},
	{DatabaseMax, "1610612736", []string{"1.5GiB"}},
	{PushAPNsKeyID, "KEY1234567", []string{"key1234567"}},
	{PushTitle, `"Hi" `, []string{`"Hi" `}},
	{ACMEDomains, `["a.example" "b.example"]`, []string{"a.example b.example", "A.example.;b.example;", "a.example\nb.example\n", `"a.example,b.example"`, `"a.example", "b.example"`}},
	{BehindProxy, "[10.0.0.0/8 ::1/128]", []string{"10.0.0.0/8 ::1"}},
	{WebPushHosts, `["a.example" "b.example:8"]`, []string{"a.example;b.example:8", `"a.example,b.example:8"`}},
	{Fronts, `["https://a.example/x" "https://b.example"]`, []string{"https://a.example/x https://b.example", "https://a.example/x;https://b.example"}},
	{Admission, `["ask" "skald=open"]`, []string{"Ask, Skald = OPEN", "ask skald=open"}},
	{Admitted, fmt.Sprintf("%q", []string{skaldID, knockID}), []string{strings.ToUpper(skaldID) + " " + strings.ToLower(knockID)}},
	{Admitted, `["aelos/Acme" "aelos/zeta"]`, []string{"AELOS/Acme aelos/zeta", "aelos/Acme; aelos/zeta;", "aelos/Acme|aelos/zeta", "- aelos/Acme - aelos/zeta", `"aelos/Acme" "aelos/zeta"`}},
	{Admitted, `["aelos/The fleet #2" "aelos/a;b"]`, []string{"aelos/The fleet #2,aelos/a;b"}},
	{Quota, `["members=3" "family:members=10"]`, []string{
		"members=3 family:members=10", "members=3;family:members=10", "members=3\nfamily:members=10", "Members = 3, family: members=10", "members=3 - family:members=10",
	}},
	{Quota, `["Ana's boat:stored-bytes=4 MiB" "tier=1:members=2"]`, []string{"Ana's boat:stored-bytes=4 MiB,tier=1:members=2"}},
	{Origins, `["https://app.example"]`, []string{"https://app.example:443", "HTTPS://App.example/", "https://app.example:0443/"}},
	{Origins, `["http://[::1]" "http://10.0.0.1:443" "capacitor://localhost"]`, []string{"http://[0:0::1]:80 http://10.0.0.1:443 capacitor://localhost"}},
}

func TestSpellings(t *testing.T) {
	for _, c := range spellings {
		for _, text := range c.texts {
			value, err := c.setting.It().Value(text)
			got := fmt.Sprint(value)
			if list, ok := value.([]string); ok {
				got = fmt.Sprintf("%q", list)
			}
			if err != nil || got != c.want {
				t.Errorf("%s %q = %s, %v, want %s", c.setting.It().Name, text, got, err, c.want)
			}
		}
	}
}

func TestAmbiguousValuesAreRefused(t *testing.T) {
	for setting, texts := range map[Named][]string{
		LogFormat:   {"text,json", "auto,text", ""},
		MailboxCap:  {"1,000", "1.000", "1 000", "1_0", "10k"},
		MessageTTL:  {"1M", "1 month", "1 30m", "1,5h", "1.5w", "h"},
		DatabaseMax: {"1GB", "1G", "1,5GiB", "0.3KiB", "Gi"},
		DataDir:     {"$HOME/relay", "~ana/relay", `""`},
		Admission:   {"list,open", "ask open", "skald=ask,skald=open", "skald ask"},
		Admitted:    {"aelos/a and aelos/b", "aelos/a # aelos/b", "aelos/a:aelos/b", "aelos/The fleet aelos/b", "aelos/Acme, Inc."},
		Quota:       {"members=3 my family:members=10", "member=3 family:members=10", "members=3:family:members=10", "members:3 family:members=10", "members=3 # family:members=10"},
		Origins: {
			"*", "null", "app.example", "https://*.example", "wss://app.example", "https://app.example/app/", "https://bücher.example",
			"https://app.example:99999", "https://app.example:0", "http://127.1", "https://ana@app.example", "https://",
		},
	} {
		for _, text := range texts {
			if value, err := setting.It().Value(text); err == nil {
				t.Errorf("%s %q is read as %q, want an error", setting.It().Name, text, value)
			}
		}
	}
	if rule, ok := ReadQuotaRule("members=3 family:members=10"); ok {
		t.Errorf("two rules are read as %+v", rule)
	}
}

func TestErrorNamesTheBadEntryOnly(t *testing.T) {
	v := Defaults()
	good := strings.Repeat(skaldID+",", 100)
	err := v.Set("", Flag, "admitted", good+"skald/oops,"+good)
	if err == nil || !strings.HasPrefix(err.Error(), `--admitted "skald/oops": it must be ids`) {
		t.Errorf("Set = %.300v, want an error that quotes only the bad entry", err)
	}
	if err := v.Set("", Flag, "admitted", strings.ReplaceAll(good, ",", "+")); err == nil || len(err.Error()) > 400 {
		t.Errorf("Set = %.500v, want an error of at most 400 bytes", err)
	}
}

// What the stack passes on to a function is read there as the same value.
func FuzzValue(f *testing.F) {
	for _, c := range spellings {
		f.Add(c.setting.It().Name, c.texts[0])
	}
	f.Fuzz(func(t *testing.T, name, text string) {
		v, again := Defaults(), Defaults()
		s, err := v.Lookup(name)
		if err != nil || v.Set("", Line, name, text) != nil || !v.IsSet(s) {
			return
		}
		told := v.Told(AllReaders)[s.Name]
		if err := again.Set("", Line, name, told); err != nil || !reflect.DeepEqual(v.value(s), again.value(s)) {
			t.Errorf("%s %q is %q, and passed on as %q it is %q, %v", name, text, v.value(s), told, again.value(s), err)
		}
	})
}
