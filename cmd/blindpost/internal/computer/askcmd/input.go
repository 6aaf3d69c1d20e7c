package askcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"blindpost/cmd/blindpost/internal/computer/readable"
)

// ErrLongInput is the cause of an error of [ReadAll] about its limit.
var ErrLongInput = errors.New("standard input is too long")

// Charset returns the encoding of the locale, in which the text of a notification is read if it is not UTF-8.
func (c *Command) Charset() readable.Charset { return readable.LocaleCharset(c.Env.Variable) }

// ReadAll reads standard input, at most limit bytes. A signal ends the wait.
func ReadAll(ctx context.Context, stdin io.Reader, limit int) ([]byte, error) {
	var content bytes.Buffer
	if err := CopyInput(ctx, &content, io.LimitReader(stdin, int64(limit)+1)); err != nil {
		return nil, err
	}
	if content.Len() > limit {
		return nil, fmt.Errorf("%w: over %d MiB", ErrLongInput, limit>>20)
	}
	return content.Bytes(), nil
}

// CopyInput copies standard input to w. A signal ends the wait, and w may then still be written to.
func CopyInput(ctx context.Context, w io.Writer, stdin io.Reader) error {
	done := make(chan error, 1)
	go func() {
		_, err := io.Copy(w, stdin)
		done <- err
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case err := <-done:
		if err != nil {
			return fmt.Errorf("failed to read standard input: %w", err)
		}
		return nil
	}
}
