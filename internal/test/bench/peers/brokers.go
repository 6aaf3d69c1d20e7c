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

// broker is a server without WebSocket, and as much of its protocol as an idle client needs.
type broker struct {
	command command
	// subscribe returns when messages reach client n.
	subscribe func(c net.Conn, n int) error
}

var forwarder = broker{
	command: bare("forward"),
	subscribe: func(c net.Conn, n int) error {
		return ask(c, binary.BigEndian.AppendUint16(nil, uint16(n)), []byte{0})
	},
}

var mosquitto = broker{
	command: func(p workspace, port string) ([]string, error) {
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
	subscribe: func(c net.Conn, n int) error { // CONNECT and SUBSCRIBE of MQTT 3.1.1
		if err := ask(c, mqtt(0x10, "\x00\x04MQTT\x04\x02\x02\x58\x00\x05%05d", n), mqtt(0x20, "\x00\x00")); err != nil {
			return err
		}
		return ask(c, mqtt(0x82, "\x00\x01\x00\x05%05d\x00", n), mqtt(0x90, "\x00\x01\x00"))
	},
}

// mqtt builds an MQTT packet. kind is 0x10 for CONNECT, 0x20 for CONNACK, 0x82 for SUBSCRIBE and 0x90
// for SUBACK.
func mqtt(kind byte, format string, args ...any) []byte {
	body := fmt.Sprintf(format, args...)
	return append(binary.AppendUvarint([]byte{kind}, uint64(len(body))), body...)
}

func ask(c net.Conn, question, answer []byte) error {
	if _, err := c.Write(question); err != nil {
		return err
	}
	return expect(bufio.NewReaderSize(c, 16), answer)
}

// expect reads exactly these bytes.
func expect(r *bufio.Reader, want []byte) error {
	got, err := r.Peek(len(want))
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("the server says %.40q instead of %.40q", got, want)
	}
	_, _ = r.Discard(len(got))
	return err
}
