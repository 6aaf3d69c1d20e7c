//go:build unix

package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"blindpost/internal/bench"
)

// natsServer has its default settings. It reports no usage. Its TCP port cannot be turned off, so
// that is a free one on loopback.
func natsServer(durable bool) command {
	return func(p workspace, port string) ([]string, error) {
		conf := fmt.Appendf(nil, `listen: "127.0.0.1:-1"
websocket {
  listen: "127.0.0.1:%s"
  handshake_timeout: "20s"
  tls {cert_file: %[2]q, key_file: %[2]q}
}
`, port, p.pem)
		if durable {
			conf = fmt.Appendf(conf, "jetstream {store_dir: %q, sync_interval: always}\n", p.dir)
		}
		file := filepath.Join(p.dir, "nats.conf")
		return []string{"nats-server", "-c", file}, os.WriteFile(file, conf, 0o600)
	}
}

const natsConnect = `CONNECT {"verbose":false}` + "\r\n"

// nats delivers to client n on the subject to.n.
var nats = &bench.Broker{
	Path:    "/",
	Enter:   func(n int) [][]byte { return [][]byte{fmt.Appendf(nil, natsConnect+"SUB to.%d 1\r\nPING\r\n", n)} },
	Publish: func(_, to int, payload []byte) []byte { return natsPub(fmt.Sprintf("to.%d", to), payload) },
	Split:   natsSplit,
}

// jetStream also stores for client n under box.n, and answers it on inbox.n.
var jetStream = &bench.Broker{
	Path: "/",
	Enter: func(n int) [][]byte {
		return [][]byte{fmt.Appendf(nil, natsConnect+"SUB to.%[1]d 1\r\nSUB inbox.%[1]d 2\r\nPING\r\n", n)}
	},
	Publish: func(from, to int, payload []byte) []byte {
		return natsRequest(fmt.Sprintf("box.%d", to), from, payload)
	},
	Split: natsSplit,
	CreateStore: func(n int) []byte {
		return natsRequest("$JS.API.STREAM.CREATE.boxes", n,
			[]byte(`{"name":"boxes","subjects":["box.*"],"storage":"file","max_msgs_per_subject":`+mailboxCap+`}`))
	},
	Fetch: func(n int) []byte {
		return natsRequest("$JS.API.CONSUMER.CREATE.boxes", n, fmt.Appendf(nil,
			`{"stream_name":"boxes","config":{"filter_subject":"box.%[1]d","deliver_subject":"to.%[1]d","ack_policy":"none","mem_storage":true}}`, n))
	},
}

func natsPub(subjects string, payload []byte) []byte {
	return fmt.Appendf(nil, "PUB %s %d\r\n%s\r\n", subjects, len(payload), payload)
}

func natsRequest(subject string, from int, payload []byte) []byte {
	return natsPub(fmt.Sprintf("%s inbox.%d", subject, from), payload)
}

// natsSplit parses one line of the NATS text protocol, with its payload. It implements
// bench.Broker.Split.
func natsSplit(stream []byte) (bench.Event, int, error) {
	const crlf = "\r\n"
	head, body, complete := bytes.Cut(stream, []byte(crlf))
	size := len(head) + len(crlf)
	verb, args, _ := bytes.Cut(head, []byte(" "))
	switch {
	case !complete:
		return bench.Event{}, 0, nil
	case string(verb) == "INFO", string(verb) == "PING": // an unanswered PING is tolerated for minutes
		return bench.Event{Kind: bench.Ignored}, size, nil
	case string(verb) == "PONG":
		return bench.Event{Kind: bench.Answer}, size, nil
	}
	n, err := strconv.Atoi(string(args[bytes.LastIndexByte(args, ' ')+1:]))
	if string(verb) != "MSG" || err != nil || n < 0 {
		return bench.Event{}, 0, fmt.Errorf("nats-server says %.100q", head)
	}
	if len(body)-len(crlf) < n {
		return bench.Event{}, 0, nil
	}
	payload := body[:n]
	size += n + len(crlf)
	switch {
	case !bytes.HasPrefix(args, []byte("inbox.")):
		return bench.Event{Kind: bench.Delivery, Payload: payload}, size, nil
	case n == 0 || bytes.Contains(payload, []byte(`"error":`)):
		return bench.Event{}, 0, fmt.Errorf("JetStream refuses: %.300q", payload)
	}
	return bench.Event{Kind: bench.Answer}, size, nil
}
