package bridge

import (
	"strings"
	"testing"
)

func TestTheLinkOfAnActionIsWholeOrLeftOut(t *testing.T) {
	const (
		link   = "https://example.org/a"
		place  = "https://maps.example/@48.14,11.58,15z"
		advice = "put quotes around"
	)
	for _, tt := range []struct{ actions, label, url, logged string }{
		{"view, Car, " + place, "Car", "", advice},
		{"view, Car, url=" + place + ", clear=true", "Car", "", advice},
		{"view, Car, " + link + "?q=Main St, Springfield", "Car", "", advice},
		{"view, Car, " + link + "?ids=1,,3", "Car", "", advice},
		{"view, Car, " + link + "?a=1,url=https://other.example/", "Car", "", advice},
		{"view, Car, " + link + "?a=1,value=2", "Car", "", advice},
		{"view, Car, " + link + ";jsessionid=1", "Car", "", advice},
		{"view, Car, " + link + "?p=repo;action=log", "Car", "", advice},
		{`view, Car, "` + place + `"`, "Car", place, ""},
		{"view, Car, url='" + place + "', clear=true", "Car", place, ""},
		{"view,Car," + link + ",clear=true", "Car", link, ""},
		{"url=" + link + ",label=Car,action=view", "Car", link, ""},
		{"view, Car, " + link + ";", "Car", link, ""},
		{"view, Car, " + link + ";http, Open, " + link, "Car", link, "its actions"},
		{"view, Car, " + link + "; label=Open, action=http", "Car", link, "its actions"},
		{"Action=view, LABEL=Car, URL=" + link, "Car", link, ""},
		{`view, "The \"red\", old car; here", ` + link, `The "red", old car; here`, link, ""},
		{`view, 'It\'s here', ` + link, "It's here", link, ""},
	} {
		b := newBench(1)
		b.do("POST /home\nTitle: Parked\nActions: " + tt.actions)
		if len(b.sent) != 1 || b.sent[0].Body != tt.label || b.sent[0].URL != tt.url {
			t.Errorf("Actions: %s sent %+v, want the text %q and the link %q", tt.actions, b.sent, tt.label, tt.url)
		}
		if log := b.log.String(); !strings.Contains(log, tt.logged) || strings.Contains(log, "without") != (tt.logged != "") {
			t.Errorf("Actions: %s logged %q, want %q", tt.actions, log, tt.logged)
		}
	}
}
