package serve

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAppComesBeforeTheOtherRoutes(t *testing.T) {
	other := func(http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	}
	for _, c := range []struct {
		setting, path string
		want          int
	}{
		{"app=true", "/app/", http.StatusOK},
		{"app=true", "/app", http.StatusFound},
		{"app=true", "/apple", http.StatusTeapot},
		{"app=true", "/try/", http.StatusTeapot},
		{"app=false", "/app/", http.StatusTeapot},
	} {
		w := httptest.NewRecorder()
		withApp(with(t, c.setting), other)(nil).ServeHTTP(w, httptest.NewRequest("GET", c.path, nil))
		if w.Code != c.want {
			t.Errorf("the request %+v got the status %d, want %d", c, w.Code, c.want)
		}
	}
}
