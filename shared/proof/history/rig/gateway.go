package rig

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/aws/aws-lambda-go/events"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi/types"
	"github.com/gobwas/ws"

	"blindpost/shared/gateway/apigw/record"
	"blindpost/shared/proof/history"
	"blindpost/shared/settings"
)

// connection is one of API Gateway. Package apigwtest is too slow for thousands of histories:
// it signs each call and sends it over TLS.
type connection struct {
	net.Conn
	deleted atomic.Bool
	failing atomic.Bool
	since   time.Time
	active  atomic.Int64 // Unix milliseconds
}

func (c *connection) send(f ws.Frame) error {
	if _, err := c.Write(ws.MustCompileFrame(f)); err != nil {
		return &types.GoneException{}
	}
	return nil
}

// ServeHTTP is API Gateway.
func (c *cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		c.sandbox().http.ServeHTTP(w, r)
		return
	}
	id, conn := c.newID(), &connection{since: c.now()}
	e := events.APIGatewayWebsocketProxyRequest{MultiValueHeaders: r.Header, QueryStringParameters: map[string]string{"p": r.URL.Path}}
	e.RequestContext.ConnectionID, e.RequestContext.ConnectedAt = id, conn.since.UnixMilli()
	e.RequestContext.Identity.SourceIP = r.Header.Get("X-Forwarded-For")
	var res events.APIGatewayProxyResponse
	err := c.invoke(func(ctx context.Context, s *sandbox) (err error) {
		res, err = s.adapter.Connect(ctx, e)
		return err
	})
	if err != nil {
		res.StatusCode = http.StatusBadGateway
	}
	if res.StatusCode != http.StatusOK {
		w.WriteHeader(res.StatusCode)
		return
	}
	if conn.Conn, _, _, err = ws.UpgradeHTTP(r, w); err == nil {
		conn.active.Store(conn.since.UnixMilli())
		c.conns.Store(id, conn)
		code := c.read(id, conn)
		c.conns.Delete(id)
		conn.Close()
		if !c.strikes(history.LostEnds, 2) {
			c.dispatch(conn, &record.Record{Event: record.Disconnect, ConnectionID: id, Code: int64(code)})
		}
	}
}

func (c *cloud) read(id string, conn *connection) ws.StatusCode {
	for {
		conn.SetReadDeadline(time.Now().Add(10 * time.Minute))
		f, err := history.ReadFrame(conn)
		if conn.deleted.Load() {
			return ws.StatusNormalClosure
		}
		if err != nil {
			return ws.StatusAbnormalClosure
		}
		if f = ws.UnmaskFrameInPlace(f); f.Header.OpCode == ws.OpText || c.pingsLive {
			conn.active.Store(c.now().UnixMilli())
		}
		switch f.Header.OpCode {
		case ws.OpPing:
			_ = conn.send(ws.NewPongFrame(f.Payload))
		case ws.OpText:
			c.dispatch(conn, &record.Record{Event: record.Message, ConnectionID: id, MessageID: c.newID(), Body: base64.StdEncoding.EncodeToString(f.Payload)})
		default:
			return ws.StatusNormalClosure
		}
	}
}

// dispatch takes each event of a connection to the queue on its own. One frame in a hundred is
// answered with an error frame, and a quarter of those reach the queue all the same.
func (c *cloud) dispatch(conn *connection, r *record.Record) {
	if r.Time = record.Millis(c.now().UnixMilli()); c.ordered {
		c.ingress(r)
		return
	}
	refused := r.Event == record.Message && c.oneIn(100)
	queued := !refused || c.oneIn(4)
	time.AfterFunc(c.upTo(history.DispatchJitter), func() {
		if queued {
			c.ingress(r)
		}
		if refused {
			_ = conn.send(ws.NewTextFrame(fmt.Appendf(nil, `{"message":"Internal server error","connectionId":%q,"requestId":%q}`, r.ConnectionID, r.MessageID)))
		}
	})
}

func (c *cloud) ingress(r *record.Record) {
	c.enqueue(r.ConnectionID, func(ctx context.Context, s *sandbox, attempt int) error {
		err := s.adapter.Handle(ctx, r, "")
		if err != nil && r.Event == record.Message && attempt >= int(settings.IngressAttempts.Of(c.values)) {
			return s.adapter.GiveUp(context.WithoutCancel(ctx), r, r.ConnectionID)
		}
		return err
	})
}

// with is a call of @connections.
func (s *sandbox) with(ctx context.Context, id *string, do func(*connection) error) error {
	return s.call(ctx, &types.LimitExceededException{}, func() error {
		conn, ok := s.conns.Load(*id)
		if !ok {
			return &types.GoneException{}
		}
		return do(conn.(*connection))
	})
}

func (s *sandbox) PostToConnection(ctx context.Context, in *api.PostToConnectionInput, _ ...func(*api.Options)) (*api.PostToConnectionOutput, error) {
	return nil, s.with(ctx, in.ConnectionId, func(c *connection) error {
		if s.strikes(history.FalseGone, 6) {
			return &types.GoneException{}
		}
		if s.strikes(history.FailedPosts, 15) && !c.failing.Swap(true) {
			time.AfterFunc(history.PostsFailFor, func() { c.failing.Store(false) })
		}
		if c.failing.Load() {
			return errors.New("internal server error")
		}
		if s.postsLive {
			c.active.Store(s.now().UnixMilli())
		}
		return c.send(ws.NewTextFrame(in.Data))
	})
}

func (s *sandbox) GetConnection(ctx context.Context, in *api.GetConnectionInput, _ ...func(*api.Options)) (*api.GetConnectionOutput, error) {
	out := &api.GetConnectionOutput{}
	return out, s.with(ctx, in.ConnectionId, func(c *connection) error {
		if s.strikes(history.FalseGone, 6) {
			return &types.GoneException{}
		}
		out.ConnectedAt, out.LastActiveAt = &c.since, new(time.UnixMilli(c.active.Load()))
		return nil
	})
}

func (s *sandbox) DeleteConnection(ctx context.Context, in *api.DeleteConnectionInput, _ ...func(*api.Options)) (*api.DeleteConnectionOutput, error) {
	return nil, s.with(ctx, in.ConnectionId, func(c *connection) error {
		defer c.Close()
		c.deleted.Store(true)
		return c.send(ws.NewCloseFrame(ws.NewCloseFrameBody(ws.StatusNormalClosure, "")))
	})
}
