package harness

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestBufferedBodyCanBeReadAfterTheResponseBegins(t *testing.T) {
	server := httptest.NewServer(BufferBody(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.CopyN(w, r.Body, r.ContentLength)
		_ = http.NewResponseController(w).Flush()
		_, err := r.Body.Read(make([]byte, 1))
		fmt.Fprint(w, ", ", err)
	})))
	defer server.Close()

	res, err := server.Client().Post(server.URL, "text/plain", strings.NewReader("body"))
	check(t, err)
	defer res.Body.Close()
	got, err := io.ReadAll(res.Body)
	check(t, err)
	if want := "body, EOF"; string(got) != want {
		t.Errorf("the handler has read %q, want %q", got, want)
	}
}
