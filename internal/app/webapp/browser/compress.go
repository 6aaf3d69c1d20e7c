package browser

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"
)

// asset is a file of the app as it is served.
type asset struct {
	content []byte
	hash    string
	// gzipped compresses at its first call, so that a start does not pay for files that nobody asks for.
	// It is nil for an image that is compressed already.
	gzipped func() []byte
}

// newAsset makes an asset whose ETag also changes with the policy, which is among its headers.
func newAsset(name string, content []byte, policy string) asset {
	a := asset{content: content, hash: fmt.Sprintf("%.12x", sha256.Sum256(append([]byte(policy), content...)))}
	if path.Ext(name) != ".png" {
		a.gzipped = sync.OnceValue(func() []byte { return compress(content) })
	}
	return a
}

func compress(content []byte) []byte {
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
	_, _ = w.Write(content)                                    // writing to a buffer cannot fail
	_ = w.Close()
	return packed.Bytes()
}

func (a asset) serve(w http.ResponseWriter, r *http.Request) {
	content := a.content
	etag := a.hash
	if a.gzipped != nil {
		w.Header().Set("Vary", "Accept-Encoding")
		if acceptsGzip(r) {
			content = a.gzipped()
			etag = a.hash + "-gzip"
			w.Header().Set("Content-Encoding", "gzip")
		}
	}
	w.Header().Set("ETag", strconv.Quote(etag))
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

// acceptsGzip reports whether Accept-Encoding names gzip with a weight above 0.
func acceptsGzip(r *http.Request) bool {
	for element := range strings.SplitSeq(strings.ToLower(strings.Join(r.Header.Values("Accept-Encoding"), ",")), ",") {
		coding, parameter, _ := strings.Cut(element, ";")
		if strings.TrimSpace(coding) != "gzip" {
			continue
		}
		weight, hasWeight := strings.CutPrefix(strings.TrimSpace(parameter), "q=")
		if !hasWeight {
			return true
		}
		value, err := strconv.ParseFloat(weight, 64)
		return err == nil && value > 0
	}
	return false
}
