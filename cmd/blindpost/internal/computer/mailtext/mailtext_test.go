package mailtext

import (
	"errors"
	"strings"
	"testing"

	"blindpost/internal/test/util/alloctest"
)

// parts returns a header and a body of a multipart type, which is also its boundary.
func parts(subtype string, each ...string) string {
	boundary := "\n--" + subtype
	return "Content-Type: multipart/" + subtype + "; boundary=" + subtype + "\n" +
		boundary + "\n" + strings.Join(each, boundary+"\n") + boundary + "--\n"
}

func TestAMailIsItsSubjectAndItsText(t *testing.T) {
	const (
		asHTML   = "Content-Type: text/html\n\n"
		attached = "Content-Transfer-Encoding: base64\nContent-Disposition: attachment; filename*=utf-8''gr%C3%BCn.log\n\nbG9n"
	)
	for _, tt := range []struct{ mail, subject, text string }{
		{"From: root (Cron Daemon)\nSubject: Cron <root@nas>\n backup.sh\nX-Cron-Env: <KEY=private>\n\n  a=3D\n.\nb\n", "Cron <root@nas> backup.sh", "  a=3D\n.\nb"},
		{"From root Mon Jan  4 03:30:00 2027\nsubject: Mailbox\n\ntext", "Mailbox", "text"},
		{"\ufeffSubject: Alone", "Alone", ""},
		{"Subject: =?koi8-r?B?5MnTyw==?=\nContent-Type: text/plain; charset=cp1251\nContent-Transfer-Encoding: BASE64\n\nxOjx\n6g==\n", "Диск", "Диск"},
		{"Subject: \xc4\xe8\xf1\xea\nContent-Type: text/plain; charset=cp1251\n\ntext", "Диск", "text"},
		{"To: root\n\nin the locale: \xe4\xc9\xd3\xcb", "", "in the locale: Диск"},
		{"Content-Type: application/octet-stream\n\n\x1b[31mfailed\x1b[0m", "", "failed"},
		{"Subject: Dump\n\nPK\x03\x04", "Dump", "Attachments left out: a ZIP archive (4 bytes)"},
		{parts("alternative", asHTML+"<b>rich</b>", "\nplain"), "", "plain"},
		{parts("alternative", "\n ", asHTML+"<b>rich</b>"), "", "rich"},
		{
			parts("mixed", parts("alternative", "\nfirst", asHTML+"rich"), attached, "Content-Type: image/png\n\nx", "\nsecond"), "",
			"first\n\nsecond\n\nAttachments left out: grün.log (3 bytes), image/png (1 byte)",
		},
		{
			asHTML + "<!DOCTYPE html><style>p{}</style><p title='a>b'>1 < 2\n&amp; &lt;b&gt;</p><tr><td>sda</td><td>bad</td></tr>" +
				"<pre>a\n  b</pre><a href=\"http://nas/\">Open</a>", "",
			"1 < 2 & <b>\nsda bad\na\n  b\nOpen (http://nas/)",
		},
	} {
		for _, lineEnd := range []string{"\n", "\r\n"} {
			got, err := Read(strings.NewReader(strings.ReplaceAll(tt.mail, "\n", lineEnd)), "koi8-r")
			if err != nil || got != (Mail{Subject: tt.subject, Text: tt.text}) {
				t.Errorf("Read(%q) = %#v, %v, want the subject %q and the text %q", tt.mail, got, err, tt.subject, tt.text)
			}
		}
	}
}

func TestWhatWouldLoseTextIsNotParsed(t *testing.T) {
	for _, mail := range []string{
		"",
		"From: root\rSubject: s\r\rtext",
		"error: the disk is full\n\ntext",
		"Subject: s\nthe disk is full\n",
		"Subject: s\nerror: the disk is full\n",
		"Subject: s\nerror on sda: full\n\ntext",
	} {
		if got, err := Read(strings.NewReader(mail), ""); !errors.Is(err, ErrHeader) {
			t.Errorf("Read(%q) = %+v, %v, want %v", mail, got, err, ErrHeader)
		}
	}
}

func TestAFlawedMailKeepsItsSubjectAndItsReadableText(t *testing.T) {
	const (
		mixed    = "Content-Type: multipart/mixed; boundary=b\n\n"
		inBase64 = "Content-Transfer-Encoding: base64\n\n"
		quoted   = "Content-Transfer-Encoding: quoted-printable\n\n"
		damaged  = "\n\n" + damageNotice
	)
	deep := "\ntext"
	for letter := range maxDepth {
		deep = parts(string(rune('a'+letter)), deep)
	}
	long := strings.Repeat("x", 4096)
	for _, tt := range []struct{ name, mail, want string }{
		{
			"no closing boundary", mixed + "--b\n" + quoted + "l=C3=A4uft\n--b\nContent-Type: image/png\n" + inBase64 + "bG9n\n",
			"läuft\n\nAttachments left out: image/png (3 bytes)" + damaged,
		},
		{"no inner closing boundary", parts("related", mixed+"--b\n\nfirst", "\nsecond"), "first\n\nsecond" + damaged},
		{"no declared boundary", "Content-Type: multipart/mixed\n\ntext", "text" + damaged},
		{"no boundary in the body", mixed + "text", "text" + damaged},
		{"an unquoted boundary", "Content-Type: multipart/mixed; boundary==b=\n\n--=b=\n\ntext\n--=b=--", "text"},
		{"a boundary within a long line", mixed + "--b\n\n" + long + "--b\n--b--", long + "--b"},
		{"text around the parts", mixed + "before\n--b\n\ntext\n--b--\nafter\n", "before\n\ntext\n\nafter"},
		{"the usual preamble", mixed + "This is a message in MIME format.\n--b\n\ntext\n--b--\n", "text"},
		{"a part without a header", parts("mixed", "error: full\n\ntext"), "error: full\n\ntext"},
		{"no empty line in a part", parts("mixed", "Content-Type:\n text/html\nerror: <b>full</b>"), "error: full"},
		{"damaged base64", parts("mixed", inBase64+"bG9n\n!!!!\n"+long, "\nsecond"), "log\n\nsecond" + damaged},
		{"base64 with blanks", inBase64 + "bG9n \n\tbG9n\n", "loglog"},
		{"text declared as base64", inBase64 + "not base64!", "not base64!"},
		{"invalid quoted-printable", quoted + "\x1b[31ma=z= \n" + long + "=21=", "a=z" + long + "!"},
		{"too many levels", parts("mixed", deep, "\nsecond"), "second" + damaged},
	} {
		for _, lineEnd := range []string{"\n", "\r\n"} {
			got, err := Read(strings.NewReader(strings.ReplaceAll("Subject: RAID\n"+tt.mail, "\n", lineEnd)), "")
			if err != nil || got.Subject != "RAID" || got.Text != tt.want {
				t.Errorf("Read of a mail with %s = %#v, %v, want its subject and the text %q", tt.name, got, err, tt.want)
			}
		}
	}
}

func TestAnAttachmentIsNotHeldInMemory(t *testing.T) {
	mail := parts("mixed", "Content-Type: application/zip; name=all.zip\n\n"+strings.Repeat("x", 8_000_000), "\ntext")
	alloctest.AtMost(t, 1<<20, func() {
		got, err := Read(strings.NewReader(mail), "")
		if got.Text != "text\n\nAttachments left out: all.zip (8.0 MB)" {
			t.Errorf("Read = %+v, %v, want the text and a line that names the attachment", got, err)
		}
	})
}
