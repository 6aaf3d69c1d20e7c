package ask

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"blindpost/cmd/blindpost/internal/computer/picture"
	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/util/textfile"
)

var errPictureHasInput = errors.New("--picture - reads standard input, so nothing else may be -")

// setPicturePath takes the value of --picture.
func (s *sender) setPicturePath(path string) error {
	switch {
	case path == "":
		return errors.New("it must not be empty") // an unset variable must not get an approval without the picture
	case s.picturePath != "":
		return errors.New("it must be given only once")
	}
	s.picturePath = path
	return nil
}

// readPicture returns the picture of --picture, or none without the flag. A signal ends the wait for a pipe.
func (s *sender) readPicture(ctx context.Context, convert picture.Converter) (card.Picture, error) {
	if s.picturePath == "" {
		return card.Picture{}, nil
	}
	var converted card.Picture
	done := make(chan error, 1)
	go func() {
		var err error
		converted, err = s.convertPicture(convert)
		done <- err
	}()
	select {
	case <-ctx.Done():
		return card.Picture{}, context.Cause(ctx)
	case err := <-done:
		if err != nil {
			return card.Picture{}, fmt.Errorf("--picture: %w", err)
		}
		return converted, nil
	}
}

func (s *sender) convertPicture(convert picture.Converter) (card.Picture, error) {
	if s.picturePath == "-" {
		converted, err := convert(s.Env.Stdin)
		if err == nil {
			// Cameras append data to a picture, and the program before the pipe must be able to write it.
			_, _ = io.CopyN(io.Discard, s.Env.Stdin, picture.MaxFileBytes)
		}
		return converted, err
	}
	path, err := textfile.Path(s.picturePath)
	if err != nil {
		return card.Picture{}, err
	}
	file, err := os.Open(path)
	if err != nil {
		return card.Picture{}, err
	}
	defer file.Close()
	return convert(file)
}

// leaveFileOut warns of a file on standard input, and returns the text that takes its place. kind is a
// [readable.FileKind].
func (c *notifyCommand) leaveFileOut(kind string, size int64) string {
	if kind == readable.KindPicture {
		c.WarnEncoding("standard input", "is a picture, so the phone is told that it was left out: send a JPEG or PNG file with --picture -")
		return inbox.PictureLeftOutText
	}
	c.WarnEncoding("standard input", "is "+kind+", which a notification cannot carry, so the phone is told that it was left out")
	return readable.FileLeftOut(kind, size)
}

// byteCounter is a writer that keeps only the length of its input.
type byteCounter int64

func (c *byteCounter) Write(p []byte) (int, error) {
	*c += byteCounter(len(p))
	return len(p), nil
}
