package harness

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
)

// PushService is a mock of a browser's push service.
type PushService struct {
	// Host is the value of web-push-hosts that allows it.
	Host string

	t           testing.TB
	mu          sync.Mutex
	status      int
	unseen      map[string]int    // pushes that Await has not returned for, by phone
	last        map[string][]byte // the body of each phone's last push
	subscribers map[string]Subscriber
}

// NewPushService starts one on loopback that accepts every push.
func NewPushService(t testing.TB, cert tls.Certificate) *PushService {
	s := &PushService{t: t, status: http.StatusCreated, unseen: map[string]int{}, last: map[string][]byte{}, subscribers: map[string]Subscriber{}}
	server := httptest.NewUnstartedServer(http.HandlerFunc(s.receive))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	server.StartTLS()
	t.Cleanup(server.Close)
	t.Cleanup(server.CloseClientConnections) // Close would wait for an unanswered push
	s.Host = server.Listener.Addr().String()
	return s
}

func (s *PushService) receive(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the relay was stopped
	}
	isSigned := strings.HasPrefix(r.Header.Get("Authorization"), "vapid ")
	if !isSigned || r.Header.Get("Content-Encoding") != "aes128gcm" || len(body) == 0 {
		s.t.Errorf("this is no Web Push: %d bytes with %v", len(body), r.Header)
	}
	phone := strings.TrimPrefix(r.URL.Path, "/")
	s.mu.Lock()
	s.unseen[phone]++
	s.last[phone] = body
	status := s.status
	s.mu.Unlock()
	if status == 0 {
		<-r.Context().Done()
		return
	}
	w.WriteHeader(status)
}

// Subscribe returns the push token of a phone.
func (s *PushService) Subscribe(phone string) string {
	s.t.Helper()
	subscriber := NewSubscriber(s.t, "https://"+s.Host+"/"+url.PathEscape(phone))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscribers[phone] = subscriber
	return subscriber.Token
}

// Last returns what a phone's service worker has got with its last push.
func (s *PushService) Last(phone string) string {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last[phone] == nil {
		s.t.Fatalf("%s has had no push", phone)
	}
	return string(s.subscribers[phone].Open(s.t, s.last[phone]))
}

// Answer sets the HTTP status for later pushes. With 0 they get no answer.
func (s *PushService) Answer(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
}

// Await waits until a phone has had a push since the last call.
func (s *PushService) Await(phone string) {
	s.t.Helper()
	Eventually(s.t, "a push to "+phone, func() bool { return s.Take(phone) > 0 })
}

// Take returns how many pushes a phone has had since the last call.
func (s *PushService) Take(phone string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.unseen[phone]
	delete(s.unseen, phone)
	return n
}
