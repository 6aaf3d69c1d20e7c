package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"blindpost/internal/util/trylisten"
	"blindpost/shared/gateway"
	"blindpost/shared/table"
	"blindpost/shared/table/dynamo"
	"blindpost/shared/table/mem"
)

// dynamoVariable names a DynamoDB emulator that holds the table in place of memory.
const dynamoVariable = "BLINDPOST_DYNAMO_ENDPOINT"

// emulatorPatience bounds the wait for the emulator's first answer, and for the deletion of the table.
const emulatorPatience = 10 * time.Second

var errNotLoopback = errors.New("it must be a URL on loopback, such as http://127.0.0.1:4566")

// scannable is a table whose items the demo can list.
type scannable interface {
	table.Table
	Scan(ctx context.Context, visit func(table.Item) error) error
}

// storage is the table of one run.
type storage struct {
	table       scannable
	description string         // for the banner
	folder      string         // where the table is kept for the next run; "" if it ends with this one
	dead        []gateway.Conn // the connections that the last run has left in it
	close       func()
}

// openStorage creates a table in the emulator at endpoint, or else opens the one in folder. Without either, or if the
// emulator is unusable, it returns a table in memory.
func openStorage(ctx context.Context, endpoint, folder string, now func() time.Time, stderr io.Writer) (storage, error) {
	switch {
	case endpoint != "":
		s, err := openEmulatedStorage(ctx, endpoint, now, stderr)
		if err == nil {
			return s, nil
		}
		fmt.Fprintf(stderr, "Warning: using a table in memory instead of %s: %v\n", dynamoVariable, err)
	case folder != "":
		return openKeptStorage(ctx, folder, now, stderr)
	}
	return storage{table: mem.New(now), description: "A table in memory replaces DynamoDB, so no data is kept.", close: func() {}}, nil
}

func openEmulatedStorage(ctx context.Context, endpoint string, now func() time.Time, stderr io.Writer) (storage, error) {
	host, err := loopbackHost(endpoint)
	if err != nil {
		return storage{}, err
	}
	client := newEmulatorClient(endpoint)
	if err := probe(ctx, client); err != nil {
		return storage{}, fmt.Errorf("no DynamoDB emulator answers at %s: %w", host, err)
	}
	name := "blindpost-" + rand.Text()[:12]
	remove := func() {
		if err := deleteTable(ctx, client, name); err != nil {
			fmt.Fprintf(stderr, "Warning: failed to delete the table %s: %v\n", name, err)
		}
	}
	if err := dynamo.CreateTable(ctx, client, name); err != nil {
		remove() // the table exists if only a later step has failed, or was interrupted
		return storage{}, err
	}
	return storage{
		table:       emulatedTable{dynamo.NewWhole(client, dynamo.Options{Table: name, Now: now})},
		description: fmt.Sprintf("The real DynamoDB adapter uses the emulator at\n%s, in the temporary table %s.", host, name),
		close:       remove,
	}, nil
}

// deleteTable deletes the table of a run, even after ctx has ended.
func deleteTable(ctx context.Context, client *dynamodb.Client, name string) error {
	interrupted := ctx.Err() != nil
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), emulatorPatience)
	defer cancel()
	_, err := client.DeleteTable(ctx, &dynamodb.DeleteTableInput{TableName: &name})
	if _, isAbsent := errors.AsType[*types.ResourceNotFoundException](err); isAbsent {
		return nil
	}
	// Ctrl-C also ends an emulator that was started for this run, and the table with it.
	if _, isUnreachable := errors.AsType[*net.OpError](err); isUnreachable && interrupted {
		return nil
	}
	return err
}

// loopbackHost returns the host and port of a URL on loopback. Its error does not quote the URL, which may hold a password.
func loopbackHost(endpoint string) (string, error) {
	u, err := url.Parse(endpoint)
	if err != nil {
		return "", errNotLoopback
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	if !isHTTP || !trylisten.IsAddress(net.JoinHostPort(u.Hostname(), "0")) {
		return "", errNotLoopback
	}
	return u.Host, nil
}

// newEmulatorClient returns a client with dummy keys. It reads nothing of the user's AWS configuration, and uses no proxy.
func newEmulatorClient(endpoint string) *dynamodb.Client {
	// A redirect or a hosts file could lead away from loopback after the URL has been checked.
	dialer := &net.Dialer{Control: func(_, address string, _ syscall.RawConn) error {
		if !trylisten.IsAddress(address) {
			return errNotLoopback
		}
		return nil
	}}
	transport := &http.Transport{DialContext: dialer.DialContext, MaxIdleConnsPerHost: 64}
	return dynamodb.New(dynamodb.Options{
		Region:       "eu-central-1",
		BaseEndpoint: &endpoint,
		Credentials:  credentials.NewStaticCredentialsProvider("local", "local", ""),
		HTTPClient:   &http.Client{Transport: transport},
		Retryer:      aws.NopRetryer{},
	})
}

func probe(ctx context.Context, client *dynamodb.Client) error {
	ctx, cancel := context.WithTimeout(ctx, emulatorPatience)
	defer cancel()
	out, err := client.ListTables(ctx, &dynamodb.ListTablesInput{})
	if dial, ok := errors.AsType[*net.OpError](err); ok {
		return dial.Err // without the SDK's account of its request
	}
	if err == nil && out.TableNames == nil { // the SDK takes any empty answer with the status 200 for a success
		return errors.New("the server does not list tables")
	}
	return err
}

// emulatedTable corrects the emulator dynoxide, which reports an old item without attributes for an update that creates one.
type emulatedTable struct{ dynamo.Whole }

func (t emulatedTable) Write(ctx context.Context, op table.Op) (table.Item, error) {
	old, err := t.Whole.Write(ctx, op)
	hasOnlyKey := len(old.Attrs) == 0 && old.Expires.IsZero()
	if op.Action == table.Update && hasOnlyKey {
		return table.Item{}, err
	}
	return old, err
}
