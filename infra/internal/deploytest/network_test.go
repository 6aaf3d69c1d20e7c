//go:build others && linux

package deploytest

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"
)

// isolatedVariable marks the copy of the test that runs in namespaces of its own.
const isolatedVariable = "DEPLOYTEST_ISOLATED"

// runIsolated runs this program again where loopback is the only network, so that AWS's real host names can be used
// and nothing can reach AWS.
func runIsolated() int {
	runtime.LockOSThread() // Pdeathsig follows the thread
	self, err := os.Executable()
	if err == nil {
		cmd := exec.Command(self, os.Args[1:]...)
		cmd.Env = append(os.Environ(), isolatedVariable+"=1")
		cmd.Stdout = os.Stdout
		cmd.Stderr = os.Stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
		if os.Geteuid() != 0 {
			cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
			cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
			cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
		}
		err = cmd.Run()
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "failed to make a network namespace, which needs root or user namespaces:", err)
		return 1
	}
	return 0
}

// startNetwork brings loopback up, and serves DNS.
func startNetwork(t *testing.T) *zone {
	t.Helper()
	interfaces, err := net.Interfaces()
	must(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			t.Fatalf("the interface %s is up, so this is no new network namespace", i.Name)
		}
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	must(t, err)
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	must(t, err)
	request.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK)
	must(t, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request))

	for name, text := range map[string]string{"resolv.conf": "nameserver 127.0.0.1\n", "nsswitch.conf": "hosts: files dns\n"} {
		file := filepath.Join(t.TempDir(), name)
		must(t, os.WriteFile(file, []byte(text), 0o644))
		must(t, unix.Mount(file, "/etc/"+name, "", unix.MS_BIND, ""))
	}
	dns, err := net.ListenPacket("udp", "127.0.0.1:53")
	must(t, err)
	t.Cleanup(func() { dns.Close() })
	z := &zone{}
	go z.serve(dns)
	return z
}

// zone resolves every host name to 127.0.0.1, unless a test has changed that name's record.
type zone struct {
	records sync.Map // of names with their final dot, to a netip.Addr that is zero if there is no record
}

func (z *zone) point(name, address string) { z.records.Store(name+".", netip.MustParseAddr(address)) }

func (z *zone) remove(name string) { z.records.Store(name+".", netip.Addr{}) }

func (z *zone) lookUp(name string) netip.Addr {
	if address, ok := z.records.Load(name); ok {
		return address.(netip.Addr)
	}
	return netip.MustParseAddr("127.0.0.1")
}

func (z *zone) serve(dns net.PacketConn) {
	buffer := make([]byte, 1500)
	for {
		n, from, err := dns.ReadFrom(buffer)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if query.Unpack(buffer[:n]) != nil || len(query.Questions) != 1 {
			continue
		}
		answer := dnsmessage.Message{ID: query.ID, Response: true, RecursionAvailable: true, Questions: query.Questions}
		q := query.Questions[0]
		address := z.lookUp(q.Name.String())
		if !address.IsValid() {
			answer.RCode = dnsmessage.RCodeNameError
		} else if q.Type == dnsmessage.TypeA {
			answer.Answers = []dnsmessage.Resource{{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
				Body:   &dnsmessage.AResource{A: address.As4()},
			}}
		}
		if packed, err := answer.Pack(); err == nil {
			_, _ = dns.WriteTo(packed, from)
		}
	}
}

// authority issues a certificate for whatever name a client asks for.
type authority struct {
	file           string // its certificate as PEM
	server, client *tls.Config
}

func newAuthority(t *testing.T) authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	valid := x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0)}
	root := valid
	root.Subject.CommonName = "deploytest"
	root.IsCA = true
	root.BasicConstraintsValid = true
	root.KeyUsage = x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, &root, &root, key.Public(), key)
	must(t, err)
	issuer, err := x509.ParseCertificate(der)
	must(t, err)

	a := authority{file: filepath.Join(t.TempDir(), "ca.pem"), client: &tls.Config{RootCAs: x509.NewCertPool()}}
	must(t, os.WriteFile(a.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	a.client.RootCAs.AddCert(issuer)
	leafKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	a.server = &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		leaf := valid
		leaf.Subject.CommonName = "emulator"
		leaf.DNSNames = []string{cmp.Or(hello.ServerName, "localhost")}
		leaf.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
		der, err := x509.CreateCertificate(rand.Reader, &leaf, issuer, leafKey.Public(), key)
		return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: leafKey}, err
	}}
	return a
}

// issue writes a certificate for a name and its key to files.
func (a authority) issue(t *testing.T, name string) (certFile, keyFile string) {
	t.Helper()
	cert, err := a.server.GetCertificate(&tls.ClientHelloInfo{ServerName: name})
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	must(t, err)
	write := func(kind string, der []byte) string {
		file := filepath.Join(t.TempDir(), "file.pem")
		must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
		return file
	}
	return write("CERTIFICATE", cert.Certificate[0]), write("PRIVATE KEY", key)
}

// serve answers HTTPS at an address until the test ends, and returns the address with its port.
func (a authority) serve(t *testing.T, address string, handler http.Handler) string {
	t.Helper()
	listener, err := tls.Listen("tcp", address, a.server)
	must(t, err)
	server := &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)}
	t.Cleanup(func() { server.Close() })
	go server.Serve(listener)
	return listener.Addr().String()
}
