package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway/apigw/record"
)

func describeTrigger(trigger inprocess.Trigger, batch []events.SQSMessage) string {
	if trigger != inprocess.Queue {
		return string(trigger)
	}
	var names []string
	for _, m := range batch {
		names = append(names, describeMessage(m.Body))
	}
	return tally(names)
}

// describeFrontEvent names the route of an invocation by the binary front.
func describeFrontEvent(i *inprocess.Invocation) string {
	route := "front " + string(i.Trigger)
	var event events.APIGatewayWebsocketProxyRequest
	if i.Trigger != inprocess.DefaultRoute || json.Unmarshal(i.Payload, &event) != nil {
		return route
	}
	return route + " " + describeFrame(event.Body)
}

// isTimer reports whether a message in the queue is a job that was scheduled for a later time.
func isTimer(body string) bool {
	var job struct {
		Kind string
		At   int64
	}
	return json.Unmarshal([]byte(body), &job) == nil && job.Kind != "" && job.At != 0
}

// describeMessage names the route or the job of a message in the queue.
func describeMessage(body string) string {
	r, isRecord, _ := record.Parse(body)
	if !isRecord {
		var job struct{ Kind string }
		if json.Unmarshal([]byte(body), &job) != nil {
			return "unreadable message"
		}
		return "job " + job.Kind
	}
	if r.Event == record.Disconnect {
		return string(inprocess.DisconnectRoute)
	}
	text, _ := r.Text() // an unreadable frame has no type
	return string(inprocess.DefaultRoute) + " " + describeFrame(text)
}

const otherFrame = "frame"

// describeFrame names the type of a Skald frame. Those of other protocols are only called frames.
func describeFrame(text string) string {
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return otherFrame
	}
	return describeBinaryFrame(data)
}

func describeBinaryFrame(data []byte) string {
	frame := new(skaldpb.RelayFrame)
	if proto.Unmarshal(data, frame) != nil {
		return otherFrame
	}
	var names []string
	for _, entry := range frame.GetEnvelope().GetEntries() {
		names = append(names, typeOf(entry.GetFrame()))
	}
	if names == nil {
		return typeOf(frame)
	}
	return tally(names)
}

// typeOf returns the name of a frame's main field. Acknowledgements, results and delivery numbers may accompany any frame,
// so they count only if they are alone.
func typeOf(frame *skaldpb.RelayFrame) string {
	message := frame.ProtoReflect()
	fields := message.Descriptor().Fields()
	companion := otherFrame
	for n := fields.Len() - 1; n >= 0; n-- {
		if !message.Has(fields.Get(n)) {
			continue
		}
		switch name := string(fields.Get(n).Name()); name {
		case "ack", "results", "delivery":
			companion = name
		default:
			return withCode(name, frame)
		}
	}
	return companion
}

// tally lists each name once, with its count if that is above one.
func tally(names []string) string {
	counts := map[string]int{}
	var distinct []string
	for _, name := range names {
		if counts[name] == 0 {
			distinct = append(distinct, name)
		}
		counts[name]++
	}
	for n, name := range distinct {
		if counts[name] > 1 {
			distinct[n] = fmt.Sprintf("%s (%d)", name, counts[name])
		}
	}
	return strings.Join(distinct, ", ")
}
