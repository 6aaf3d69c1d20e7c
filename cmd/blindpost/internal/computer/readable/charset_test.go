package readable

import (
	"strings"
	"testing"
)

func TestADeclaredEncoding(t *testing.T) {
	for _, tt := range []struct{ names, data, want, doubt string }{
		{"windows-1251 CP1251 x-cp1251", "\xc4\xe8\xf1\xea", "Диск", ""},
		{"KOI8-R koi8r", "\xe4\xc9\xd3\xcb", "Диск", ""},
		{"IBM866 cp866", "\x84\xa8\xe1\xaa", "Диск", ""},
		{"UTF-16LE utf-16", "\x14\x04\x38\x04", "Ди", ""},
		{"ISO-8859-2 iso88592 latin2", "pe\xb3ny", "pełny", ""},
		{"ISO-8859-1", "\x80 \xe9", "€ é", ""},
		{"Shift_JIS SJIS Windows-31J", "\x93\xfa\x96\x7b", "日本", ""},
		{"eucJP", "\xc6\xfc\xcb\xdc", "日本", ""},
		{"ISO-2022-JP", "\x1b$BF|K\\\x1b(B", "日本", ""},
		{"GBK gb2312", "\xd6\xd0\xce\xc4", "中文", ""},
		{"Big5", "\xa4\xa4\xa4\xe5", "中文", ""},
		{"EUC-KR ks_c_5601-1987", "\xc7\xd1", "한", ""},
		{"GBK", "\xd6\xd0\xce", "中\ufffd", "not valid"},
		{"GBK windows-1251 ISO-2022-JP", "Диск", "Диск", ""},
		{"GBK windows-1251", "\xff\xfeo\x00k\x00", "ok", ""},
		{"UTF-8 us-ascii unknown", "caf\xe9", "caf\ufffd", "name its encoding"},
		{"GBK UTF-16BE", "\ufeffé\xe9", "é\ufffd", "not UTF-8"},
		{"GBK UTF-8", "\xff\xfeo\x00k\x00\x3d\xd8", "ok\ufffd", "damaged"},
	} {
		for name := range strings.FieldsSeq(tt.names) {
			text, doubt := Charset(name).Decode([]byte(tt.data))
			if text != tt.want || !strings.Contains(doubt, tt.doubt) || (doubt == "") != (tt.doubt == "") {
				t.Errorf("%s: %q, which %s; want %q", name, text, doubt, tt.want)
			}
		}
	}
}

func TestTheCharsetOfALocale(t *testing.T) {
	for want, variables := range map[Charset]map[string]string{
		"":            {"LC_ALL": "C", "LANG": "ru_RU.KOI8-R"},
		"CP1251":      {"LC_CTYPE": "be_BY.CP1251@tarask", "LANG": "C.UTF-8"},
		"iso-8859-15": {"LANG": "de_DE@euro"},
	} {
		if got := LocaleCharset(func(name string) string { return variables[name] }); got != want {
			t.Errorf("LocaleCharset(%v) = %q, want %q", variables, got, want)
		}
	}
}

func TestALongStreamIsCutBetweenDeclaredCharacters(t *testing.T) {
	for _, last := range []string{"", "."} {
		s := Stream{Charset: "GBK"}
		_, _ = s.Write([]byte(last + strings.Repeat(strings.Repeat("\xd6\xd0", 500)+"\n", 3200) + last))
		text, doubt, _ := s.Text()
		if rest := strings.Trim(text, "中.\n"); doubt != "" || rest != strings.TrimSpace(CutMark) {
			t.Errorf("the text has the extra characters %.80q and the warning %q, want only the cut mark", rest, doubt)
		}
	}
}
