package harness

import (
	"bytes"
	"io"
	"net/http"
)

// BufferBody reads each request's body into memory before it calls a reverse proxy.
//
// The proxy's transport reads a body once more after its last byte, and an HTTP/1 server closes the body when the
// response begins. On a busy machine the response can come first. The read then fails, the transport closes its
// connection, and the client gets only a part of the response.
func BufferBody(proxy http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, "failed to read the request: "+err.Error(), http.StatusBadRequest)
			return
		}
		buffered := r.Clone(r.Context())
		buffered.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, buffered)
	})
}
