package textfile

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
)

// ReadSHA256 returns the SHA-256 of the file called name from the checksum file at path, in
// lower-case hexadecimal. It reads the output of sha256sum, shasum --tag, openssl dgst,
// certutil and Get-FileHash, and a bare checksum in hexadecimal or base64. name matters
// only if there are several checksums, so a file that was renamed is still checked.
func ReadSHA256(path, name string) (string, error) {
	text, err := Read(path, MaxChecksum)
	if err != nil {
		return "", err
	}
	var all, named []string
	for line := range strings.Lines(string(text)) {
		sum, ok := sha256In(line)
		if !ok {
			continue
		}
		all = append(all, sum)
		if namesFile(line, name) {
			named = append(named, sum)
		}
	}
	switch all, named = slices.Compact(all), slices.Compact(named); {
	case len(all) == 0:
		return "", fmt.Errorf("%s holds no SHA-256 checksum: it must have 64 hexadecimal digits, as sha256sum writes them", path)
	case len(all) == 1:
		return all[0], nil
	case len(named) == 1:
		return named[0], nil
	}
	return "", fmt.Errorf("%s holds %d checksums, and %d of them are for %s: keep one", path, len(all), len(named), name)
}

func sha256In(line string) (string, bool) {
	line = strings.TrimFunc(line, IsBlank)
	if strings.HasPrefix(line, "#") {
		return "", false
	}
	words := strings.FieldsFunc(line, func(r rune) bool { return IsBlank(r) || strings.ContainsRune(`=:,"'`, r) })
	// Older versions of certutil put spaces between the bytes, openssl -c puts colons.
	for _, word := range append(words, strings.Join(words[max(0, len(words)-sha256.Size):], "")) {
		// sha256sum begins the line with a backslash if it has escaped the file's name.
		if sum, err := hex.DecodeString(strings.TrimPrefix(word, `\`)); err == nil && len(sum) == sha256.Size {
			return hex.EncodeToString(sum), true
		}
	}
	sum, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(Unquote(line), "sha256-"))
	return hex.EncodeToString(sum), err == nil && len(sum) == sha256.Size
}

// namesFile reports whether line contains name as a whole file name, and not as part of a longer one.
func namesFile(line, name string) bool {
	const around = " \t\n*()/\\\""
	line = " " + line + " "
	for from := 1; name != ""; from++ {
		i := strings.Index(line[from:len(line)-1], name)
		if i < 0 {
			break
		}
		from += i
		if strings.IndexByte(around, line[from-1]) >= 0 && strings.IndexByte(around, line[from+len(name)]) >= 0 {
			return true
		}
	}
	return false
}
