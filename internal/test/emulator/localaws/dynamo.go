//go:build unix

package localaws

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
)

// Dynamo is a running emulator of DynamoDB.
type Dynamo struct {
	URL  string
	stop func()
}

// StartDynamo starts dynoxide through .ci/standins/dynamo, which builds it if necessary. If
// BLINDPOST_DYNAMO_ENDPOINT is set, it uses that server instead.
func StartDynamo(root string) (*Dynamo, error) {
	if u := os.Getenv("BLINDPOST_DYNAMO_ENDPOINT"); u != "" {
		return &Dynamo{u, func() {}}, nil
	}
	cmd := exec.Command(filepath.Join(root, ".ci/standins/dynamo"), "serve")
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe() // closes when this process ends, which stops the emulator
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	d := &Dynamo{stop: func() {
		_ = stdin.Close()
		_ = cmd.Wait()
	}}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		d.stop()
		return nil, fmt.Errorf("failed to start the DynamoDB emulator: %w", err)
	}
	d.URL = strings.TrimSpace(line)
	return d, nil
}

// Close ends it, if it was started here.
func (d *Dynamo) Close() { d.stop() }

// dummyKey is the access key with which a stack creates its table.
const dummyKey = "local"

// tableAuthorization replaces the signature of each request to the table, which no emulator verifies. ministack keeps tables
// apart by the key and the region in this header, and `sam local invoke` gives a function those of its user.
const tableAuthorization = "AWS4-HMAC-SHA256 Credential=" + dummyKey + "/20260101/" + Region + "/dynamodb/aws4_request, SignedHeaders=host, Signature=0"

// tableProxy sits between the functions and the emulator. It corrects the emulators' differences from
// DynamoDB, and injects DynamoDB's failures.
type tableProxy struct {
	proxy *httputil.ReverseProxy

	mu    sync.Mutex
	fault func(operation string, body []byte) TableFault
}

// TableFault is what goes wrong with one request to the table.
type TableFault int

// The faults. TableSound means none.
const (
	TableSound TableFault = iota
	// TableThrottled refuses the request.
	TableThrottled
	// TableSilent executes the request and loses the response.
	TableSilent
)

func newTableProxy(target string) (*tableProxy, error) {
	u, err := url.Parse(target)
	if err != nil {
		return nil, err
	}
	p := &tableProxy{}
	p.proxy = &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(u)
			r.Out.Header.Set("Authorization", tableAuthorization)
			r.Out.Header.Del("X-Amz-Security-Token")
		},
		ModifyResponse: fixUpdateResponse,
		Transport:      &http.Transport{MaxIdleConnsPerHost: 256},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) {
			awsError(w, http.StatusInternalServerError, "com.amazonaws.dynamodb.v20120810#InternalServerError")
		},
	}
	return p, nil
}

// ServeHTTP implements http.Handler.
func (p *tableProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	fault := p.fault
	p.mu.Unlock()
	// The proxy needs a copy even without a fault, for the reason that harness.BufferBody gives.
	body, err := io.ReadAll(r.Body)
	if err != nil {
		p.proxy.ErrorHandler(w, r, err)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	kind := TableSound
	if fault != nil {
		_, operation, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
		kind = fault(operation, body)
	}
	switch kind {
	case TableThrottled:
		awsError(w, http.StatusBadRequest, "com.amazonaws.dynamodb.v20120810#ThrottlingException")
	case TableSilent:
		p.proxy.ServeHTTP(&discardWriter{header: http.Header{}}, r)
		panic(http.ErrAbortHandler) // the connection breaks
	default:
		p.proxy.ServeHTTP(w, r)
	}
}

// discardWriter is an http.ResponseWriter that discards the response.
type discardWriter struct{ header http.Header }

func (d *discardWriter) Header() http.Header         { return d.header }
func (d *discardWriter) Write(b []byte) (int, error) { return len(b), nil }
func (d *discardWriter) WriteHeader(int)             {}

func (p *tableProxy) fail(f func(operation string, body []byte) TableFault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

// fixUpdateResponse removes the old item from the response to an UpdateItem that created the item. dynoxide
// wrongly reports an old item that has only its key.
func fixUpdateResponse(r *http.Response) error {
	if !strings.HasSuffix(r.Request.Header.Get("X-Amz-Target"), ".UpdateItem") || r.StatusCode != http.StatusOK {
		return nil
	}
	body, err := io.ReadAll(r.Body)
	_ = r.Body.Close()
	if err != nil {
		return err
	}
	var out map[string]json.RawMessage
	if err := json.Unmarshal(body, &out); err != nil {
		return errors.New("the emulator's response is not JSON")
	}
	var item map[string]json.RawMessage
	if json.Unmarshal(out["Attributes"], &item) == nil && len(item) > 0 && onlyKeys(item) {
		delete(out, "Attributes")
		if body, err = json.Marshal(out); err != nil {
			return err
		}
		r.Header.Del("X-Amz-Crc32")
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.ContentLength = int64(len(body))
	r.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return nil
}

func onlyKeys(item map[string]json.RawMessage) bool {
	for name := range item {
		if name != "pk" && name != "sk" {
			return false
		}
	}
	return true
}
