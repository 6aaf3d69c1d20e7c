//go:build unix

package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
)

// broker is a server that forwards messages, and as much of its protocol as that needs. Client n
// writes to client n^1.
type broker struct {
	name    string
	command command
	// greeting, if set, reads what the server says before TLS.
	greeting func(net.Conn) error
	// enter returns when messages reach client n.
	enter func(c net.Conn, n int) error
	// message is a message to client n, as it is sent and as it arrives.
	message func(n int, payload []byte) (sent, arrives []byte)
}

var forwarder = broker{
	name: "bare Go", command: bare("forward"),
	enter: func(c net.Conn, n int) error {
		return ask(c, binary.BigEndian.AppendUint16(nil, uint16(n)), []byte{0})
	},
	message: func(_ int, payload []byte) (_, _ []byte) { return frame(0, payload), frame(0, payload) },
}

var mosquitto = broker{
	name: "mosquitto",
	command: func(p place, port string) ([]string, error) {
		me, err := user.Current() // as root it would become another user, who cannot read the key
		if err != nil {
			return nil, err
		}
		conf := fmt.Appendf(nil, "user %s\nlog_type error\nallow_anonymous true\nlistener %s 127.0.0.1\n", me.Username, port)
		if p.pem != "" {
			conf = fmt.Appendf(conf, "certfile %[1]s\nkeyfile %[1]s\n", p.pem)
		}
		file := filepath.Join(p.dir, "mosquitto.conf")
		return []string{"mosquitto", "-c", file}, os.WriteFile(file, conf, 0o600)
	},
	enter: func(c net.Conn, n int) error { // CONNECT and SUBSCRIBE of MQTT 3.1.1
		if err := ask(c, mqtt(0x10, "\x00\x04MQTT\x04\x02\x02\x58\x00\x05%05d", n), mqtt(0x20, "\x00\x00")); err != nil {
			return err
		}
		return ask(c, mqtt(0x82, "\x00\x01\x00\x05%05d\x00", n), mqtt(0x90, "\x00\x01\x00"))
	},
	message: func(n int, payload []byte) (_, _ []byte) {
		publish := mqtt(0x30, "\x00\x05%05d%s", n, payload)
		return publish, publish
	},
}

func mqtt(kind byte, format string, args ...any) []byte {
	body := fmt.Sprintf(format, args...)
	return append(binary.AppendUvarint([]byte{kind}, uint64(len(body))), body...)
}

var nats = broker{
	name: "nats-server",
	command: func(p place, port string) ([]string, error) {
		conf := fmt.Appendf(nil, "listen: 127.0.0.1:%s\n", port)
		if p.pem != "" {
			conf = fmt.Appendf(conf, "tls {cert_file: %[1]q, key_file: %[1]q, timeout: 20}\n", p.pem)
		}
		file := filepath.Join(p.dir, "nats.conf")
		return []string{"nats-server", "-c", file}, os.WriteFile(file, conf, 0o600)
	},
	greeting: func(c net.Conn) error {
		_, err := bufio.NewReader(c).ReadString('\n')
		return err
	},
	enter: func(c net.Conn, n int) error {
		return ask(c, fmt.Appendf(nil, "CONNECT {\"verbose\":false}\r\nSUB %05d 1\r\nPING\r\n", n), []byte("PONG\r\n"))
	},
	message: func(n int, payload []byte) (_, _ []byte) {
		return fmt.Appendf(nil, "PUB %05d %d\r\n%s\r\n", n, len(payload), payload), fmt.Appendf(nil, "MSG %05d 1 %d\r\n%s\r\n", n, len(payload), payload)
	},
}

func ask(c net.Conn, question, answer []byte) error {
	if _, err := c.Write(question); err != nil {
		return err
	}
	return expect(bufio.NewReaderSize(c, 16), answer)
}

// natsPing may come between messages. No run is so long that it needs an answer.
const natsPing = "PING\r\n"

// expect reads exactly these bytes.
func expect(r *bufio.Reader, want []byte) error {
	got, err := r.Peek(len(want))
	if bytes.HasPrefix(got, []byte(natsPing)) {
		_, _ = r.Discard(len(natsPing))
		return expect(r, want)
	}
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("the server says %.40q instead of %.40q", got, want)
	}
	_, _ = r.Discard(len(got))
	return err
}
