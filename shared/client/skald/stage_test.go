package skald

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRefusalByAPIGatewayNamesTheStage(t *testing.T) {
	for _, c := range []struct{ path, gatewayID, want string }{
		{"", "id", "such as ws://HOST/prod"},
		{"/prod/v1/ws", "id", "such as ws://HOST/prod"},
		{"/prod", "id", "HTTP status 403"},
		{"/prod?p=/v1/ws", "id", "HTTP status 403"},
		{"", "", "HTTP status 403"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amz-Apigw-Id", c.gatewayID)
			w.WriteHeader(http.StatusForbidden)
		}))
		_, err := Dial(t.Context(), "ws://"+server.Listener.Addr().String()+c.path, DialOptions{})
		server.Close()
		if err == nil || !strings.HasSuffix(err.Error(), c.want) {
			t.Errorf("Dial(%q) with the gateway id %q = %v, want an error that ends with %q", c.path, c.gatewayID, err, c.want)
		}
	}
}
