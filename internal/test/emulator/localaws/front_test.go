//go:build aws

package localaws_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
)

// front is a local stack of Lambda functions and emulators, with `blindpost serve --lambda` in place
// of API Gateway. That process holds the WebSockets, and the functions send to them through its
// callback address.
type front struct {
	*localaws.Stack
	*rig.Relay
	t    *testing.T
	args []string
	next string // callback address of another front
}

// plan holds a test's options for the stack and its front.
type plan struct {
	stack localaws.Options
	args  []string
	// cert is the front's certificate; by default it gets a new one.
	cert *rig.Certificate
	// ingress puts frames into the queue; they go to the function otherwise.
	ingress bool
	// through, if set, puts a proxy before the front's callback address, and returns the address
	// that the functions call instead.
	through func(t *testing.T, front string) (callback string)
}

func open(t *testing.T, p plan) *front {
	t.Helper()
	cert := rig.NewCertificate(t)
	if p.cert != nil {
		cert = *p.cert
	}
	f := &front{
		Relay: &rig.Relay{Address: port.Reserve(t), Roots: cert.Roots, Dir: t.TempDir(), Log: &transcript.Log{}},
		t:     t, next: port.Reserve(t),
	}
	// Each test gets its own DynamoDB emulator (dynoxide). A shared one would slow down, because each
	// transaction there scans all those of the last ten minutes.
	dynamo, err := localaws.StartDynamo(tree)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dynamo.Close)
	callback := port.Reserve(t)
	secret := filepath.Join(f.Dir, "callback-secret")
	url := "http://" + callback
	if p.through != nil {
		url = p.through(t, url)
	}
	trackSource(t)
	o := p.stack
	o.Dynamo = dynamo
	o.Binaries = binaries
	o.Log = f.Log
	o.Fronts = url + ",http://" + f.next
	o.SecretFile = secret
	stack, err := localaws.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	f.Stack = stack
	t.Cleanup(stack.Close)
	f.args = rig.Serve(f.Address, f.Dir, cert, append([]string{
		"--lambda", stack.Lambda.URL,
		"--callback-listen", callback, "--callback-url", url, "--callback-secret-file", secret,
	}, p.args...)...)
	if p.ingress {
		f.args = append(f.args, "--lambda-ingress", stack.IngressURL)
	}
	if err := os.WriteFile(secret, []byte("the-secret-of-the-fronts-and-the-functions\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.Run(t, f.process())
	t.Cleanup(func() {
		if t.Failed() {
			name := filepath.Join(os.TempDir(), "localaws-"+strings.NewReplacer("/", "_", " ", "_").Replace(t.Name())+".log")
			_ = os.WriteFile(name, f.Log.Bytes(), 0o600)
			t.Logf("the log is in %s", name)
		}
	})
	return f
}

// another starts one more front of the same stack.
func (f *front) another() *front {
	f.t.Helper()
	g := *f
	g.Relay = &rig.Relay{Address: port.Reserve(f.t), Roots: f.Roots, Log: f.Log}
	g.args = slices.Concat(f.args, []string{"--listen", g.Address, "--callback-listen", f.next, "--callback-url", "http://" + f.next})
	g.Run(f.t, g.process())
	return &g
}

func (f *front) process() *rig.Process {
	return &rig.Process{Binary: filepath.Join(binaries, "blindpost"), Args: f.args}
}

func (f *front) url() string { return "wss://" + f.Address + "/v1/ws" }
