package push_test

import (
	"errors"
	"strings"
	"testing"

	"blindpost/shared/push"
)

func TestAWrongNoticeIsRefusedWithItsCause(t *testing.T) {
	const frame = len(`{"id":"1","text":""}`)
	for _, c := range []struct {
		notice push.Notice
		cause  string // "" if the notice is valid
	}{
		{push.Notice{ID: "1", Text: "secret"}, ""},
		{push.Notice{Text: "secret"}, "must have an id"},
		{push.Notice{ID: "1", Title: "secret"}, "must have a text"},
		{push.Notice{ID: "1", Text: "secret", Data: "\xff"}, "UTF-8"},
		{push.Notice{ID: "1", Text: strings.Repeat("<", push.MaxNotice-frame), TTLSeconds: 60}, ""},
		{push.Notice{ID: "1", Text: strings.Repeat("<", push.MaxNotice-frame+1)}, "at most 1024 bytes as JSON, and have 1025"},
		{push.Notice{ID: "1", Text: "secret", TTLSeconds: 604800}, ""},
		{push.Notice{ID: "1", Text: "secret", TTLSeconds: 59}, "from 60 to 604800 seconds"},
		{push.Notice{ID: "1", Text: "secret", TTLSeconds: 604801}, "from 60 to 604800 seconds"},
		{push.Notice{ID: "1", Text: "secret", TTLSeconds: -1}, "from 60 to 604800 seconds"},
	} {
		err := c.notice.Validate()
		isRefused := errors.Is(err, push.ErrNotice) && strings.Contains(err.Error(), c.cause) && !strings.Contains(err.Error(), "secret")
		if (c.cause == "" && err != nil) || (c.cause != "" && !isRefused) {
			t.Errorf("Validate of %.80v = %v, want the cause %q without a word of the notice", c.notice, err, c.cause)
		}
	}
}

func TestThePayloadsOfANotice(t *testing.T) {
	notice := push.Notice{ID: "17", Title: "Bill", Text: "Pay <now>", Data: "x", TTLSeconds: 60}
	ns := `"ns":"` + strings.Repeat("0", 64) + `"`
	const member = `"id":"W","operator_notice":"{\"id\":\"17\",\"title\":\"Bill\",\"text\":\"Pay <now>\",\"data\":\"x\"}"`
	const alert = `{"aps":{"alert":{"title":"Bill","subtitle-loc-key":"Notice from the operator","body":"Pay <now>"},"category":"operator_notice",`
	for _, c := range []struct {
		platform push.Platform
		silent   bool
		want     string
	}{
		{push.Web, false, `{` + ns + `,"wake":true,` + member + `,"title":"T","body":"B"}`},
		{push.Android, false, `{"fcmV1Message":{"message":{"data":{` + ns + `,"wake":"true",` + member + `},"android":{"priority":"high"}}}}`},
		{push.IOS, false, alert + `"sound":"default"},"d":{` + ns + `,"wake":true,` + member + `}}`},
		{push.IOS, true, alert + `"interruption-level":"passive"},"d":{` + ns + `,"wake":true,` + member + `}}`},
	} {
		got, err := push.SkaldNotice(c.platform, [32]byte{}, push.PhoneNotice{Notice: notice, WakeID: "W", Silent: c.silent}, push.Text{Title: "T", Body: "B"})
		if err != nil || string(got) != c.want {
			t.Errorf("SkaldNotice for %v = %s, %v, want %s", c.platform, got, err, c.want)
		}
	}
}

func TestTheLargestNoticeFitsEveryPush(t *testing.T) {
	quotes := strings.Repeat(`"`, push.MaxText)
	for _, letter := range []string{`"`, `\`, "\x01", "\u2028", "<", "😀"} {
		notice := push.Notice{ID: "1", Text: letter}
		for longer := notice; longer.Validate() == nil; longer.Text += letter {
			notice = longer
		}
		for _, p := range []push.Platform{push.IOS, push.Android, push.Web} {
			n := push.PhoneNotice{Notice: notice, WakeID: strings.Repeat("W", 16), Silent: true}
			got, err := push.SkaldNotice(p, [32]byte{}, n, push.Text{Title: quotes, Body: quotes})
			if err != nil || len(got) > push.MaxWebPayload {
				t.Errorf("SkaldNotice of %q for %v = %d bytes, %v, want at most %d", letter, p, len(got), err, push.MaxWebPayload)
			}
		}
	}
}
