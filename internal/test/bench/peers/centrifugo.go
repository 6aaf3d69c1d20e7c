//go:build unix

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"

	"blindpost/internal/bench"
)

// centrifugoServer returns the command line of Centrifugo, a message broker that the relay is compared
// with. It keeps the defaults, but allows anonymous clients, turns usage reporting off, and delays
// pings beyond the end of a run.
func centrifugoServer(p workspace, port string) ([]string, error) {
	conf := fmt.Appendf(nil, `{
  "usage_stats": {"disabled": true},
  "http_server": {"address": "127.0.0.1", "port": %s, "tls": {"enabled": true, "cert_pem": %[2]q, "key_pem": %[2]q}},
  "http_api": {"disabled": true},
  "log": {"level": "warn"},
  "client": {"allow_anonymous_connect_without_token": true, "ping_interval": "10m"},
  "channel": {"without_namespace": {
    "allow_subscribe_for_client": true, "allow_subscribe_for_anonymous": true,
    "allow_publish_for_client": true, "allow_publish_for_anonymous": true
  }}
}`, port, p.pem)
	file := filepath.Join(p.dir, "centrifugo.json")
	return []string{"centrifugo", "--config", file}, os.WriteFile(file, conf, 0o600)
}

// Field numbers of Centrifugo's client protocol.
const (
	commandID, commandConnect, commandSubscribe, commandPublish = 1, 4, 5, 7
	requestChannel, requestData                                 = 1, 2
	replyError, replyPush                                       = 2, 4
	pushPublication, publicationData                            = 4, 4
)

// centrifugo speaks Protobuf, the faster of its encodings. The channel of a client is its number.
var centrifugo = &bench.Broker{
	Path: "/connection/websocket?format=protobuf",
	Enter: func(n int) [][]byte {
		return [][]byte{centrifugoCommand(commandConnect, nil), centrifugoCommand(commandSubscribe, channel(n))}
	},
	Publish: func(_, to int, payload []byte) []byte {
		return centrifugoCommand(commandPublish, appendField(channel(to), requestData, payload))
	},
	Split: centrifugoSplit,
}

func channel(n int) []byte { return appendField(nil, requestChannel, []byte(strconv.Itoa(n))) }

// centrifugoCommand uses the command's field number as its id, which the server only echoes.
func centrifugoCommand(kind protowire.Number, request []byte) []byte {
	id := protowire.AppendVarint(protowire.AppendTag(nil, commandID, protowire.VarintType), uint64(kind))
	return protowire.AppendBytes(nil, appendField(id, kind, request))
}

func centrifugoSplit(stream []byte) (bench.Event, int, error) {
	length, head := binary.Uvarint(stream)
	if head < 0 {
		return bench.Event{}, 0, errors.New("a reply of Centrifugo has no valid length")
	}
	if head == 0 || length > uint64(len(stream)-head) {
		return bench.Event{}, 0, nil
	}
	size := head + int(length)
	reply := stream[head:size]
	if length == 0 { // a ping
		return bench.Event{Kind: bench.Ignored}, size, nil
	}
	if refusal := field(reply, replyError); refusal != nil {
		return bench.Event{}, 0, fmt.Errorf("a command was refused by Centrifugo: %.100q", refusal)
	}
	push := field(reply, replyPush)
	if push == nil {
		return bench.Event{Kind: bench.Answer}, size, nil
	}
	data := field(field(push, pushPublication), publicationData)
	if data == nil {
		return bench.Event{}, 0, fmt.Errorf("a push of Centrifugo is no publication: %.100q", push)
	}
	return bench.Event{Kind: bench.Delivery, Payload: data}, size, nil
}

func appendField(dst []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), value)
}

// field returns a length-delimited field of a Protobuf message, or nil.
func field(message []byte, want protowire.Number) []byte {
	for {
		number, kind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if number == want && kind == protowire.BytesType {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			return value
		}
		message = message[size:]
	}
}
