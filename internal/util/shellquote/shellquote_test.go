package shellquote

import "testing"

func TestTheCommandLineIsExact(t *testing.T) {
	for want, argv := range map[string][]string{
		`./deploy.sh --to=eu-1 größe`:        {"./deploy.sh", "--to=eu-1", "größe"},
		`rm 'a b' '' '*' '$HOME' 'it'\''s'`:  {"rm", "a b", "", "*", "$HOME", "it's"},
		"sh -c 'one\ntwo'":                   {"sh", "-c", "one\ntwo"},
		`'A=1' b`:                            {"A=1", "b"},
		`echo $'\033[8m\015\\\'' $'caf\351'`: {"echo", "\x1b[8m\r\\'", "caf\xe9"},
		`ls $'a\342\200\256b\302\240'`:       {"ls", "a\u202eb\u00a0"},
	} {
		if got := VisibleLine(argv); got != want {
			t.Errorf("VisibleLine(%q) = %s, want %s", argv, got, want)
		}
	}
}
