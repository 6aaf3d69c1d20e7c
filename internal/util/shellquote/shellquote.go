// Package shellquote writes words so that a shell reads exactly those words.
// The shell is a POSIX one, except for [PowerShell].
package shellquote

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Word quotes a word if it needs that.
func Word(word string) string {
	if word != "" && !strings.ContainsFunc(word, isSpecial) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// PowerShell ends a string at a typographic quote too. Doubling a quote escapes it.
var powerShellQuotes = strings.NewReplacer("'", "''", "‘", "‘‘", "’", "’’", "‚", "‚‚", "‛", "‛‛")

// PowerShell always quotes a word.
func PowerShell(word string) string {
	return "'" + powerShellQuotes.Replace(word) + "'"
}

// Visible is [Word] for a reader: it writes invisible characters as octal escapes within $'…', which some older
// shells lack.
func Visible(word string) string {
	needsEscape := func(r rune) bool { return isHidden(r) && r != '\n' && r != '\t' }
	if !strings.ContainsFunc(word, needsEscape) {
		return Word(word)
	}
	var b strings.Builder
	for word != "" {
		r, size := utf8.DecodeRuneInString(word)
		switch {
		case r == '\'' || r == '\\':
			b.WriteString(`\` + string(r))
		case isHidden(r):
			for _, c := range []byte(word[:size]) {
				fmt.Fprintf(&b, `\%03o`, c)
			}
		default:
			b.WriteRune(r)
		}
		word = word[size:]
	}
	return "$'" + b.String() + "'"
}

// VisibleLine writes a command and its arguments with [Visible].
func VisibleLine(command []string) string {
	words := make([]string, len(command))
	for i, word := range command {
		words[i] = Visible(word)
		if i == 0 && words[i] == word && strings.Contains(word, "=") {
			words[i] = "'" + word + "'" // or it would be an assignment
		}
	}
	return strings.Join(words, " ")
}

func isSpecial(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("%+,-./:=@_", r)
}

func isHidden(r rune) bool { return r == utf8.RuneError || !unicode.IsPrint(r) }
