package bridge

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sync/semaphore"

	"blindpost/cmd/blindpost/internal/computer/picture"
	"blindpost/cmd/blindpost/internal/computer/readable"
	"blindpost/internal/app/card"
)

const (
	// uploadMemory is how much of all uploads is held in memory, which spares an SD card the snapshots of a camera.
	// The decoder needs most of the process's memory, so more than this goes to temporary files.
	uploadMemory = 4 << 20
	// uploadDisk bounds these files together.
	uploadDisk = 4 * picture.MaxFileBytes
)

var (
	errLongUpload   = fmt.Errorf("%w: its file must be at most %d MiB", picture.ErrTooLarge, picture.MaxFileBytes>>20)
	errManyUploads  = fmt.Errorf("concurrent uploads must not exceed %d MiB in total", uploadDisk>>20)
	errBrokenUpload = errors.New("the upload is incomplete")
)

// uploads holds pictures until they are complete. Package picture decodes one at a time, so it must never wait for a
// sender. No upload waits for room either, because a slow one could then hold up the others.
type uploads struct {
	// dirs are the places for temporary files, of which the first that can be written is used.
	dirs         []string
	memory, disk *semaphore.Weighted
}

func newUploads(dirs ...string) *uploads {
	return &uploads{dirs: dirs, memory: semaphore.NewWeighted(uploadMemory), disk: semaphore.NewWeighted(uploadDisk)}
}

// upload is one picture: its start in memory, and the rest, if there was no room for it, in a file.
type upload struct {
	all              *uploads
	chunks           []io.Reader
	file             *os.File
	inMemory, onDisk int64
}

// receive reads a body to its end.
func (u *upload) receive(body io.Reader) error {
	var chunk bytes.Buffer
	for {
		chunk.Reset()
		n, err := chunk.ReadFrom(io.LimitReader(body, 16<<10))
		if err != nil {
			return errBrokenUpload
		}
		if n == 0 {
			return nil
		}
		if err := u.add(chunk.Bytes()); err != nil {
			return err
		}
	}
}

func (u *upload) add(chunk []byte) error {
	size := int64(len(chunk))
	if u.inMemory+u.onDisk+size > picture.MaxFileBytes {
		return errLongUpload
	}
	if u.file == nil && u.all.memory.TryAcquire(size) {
		u.inMemory += size
		u.chunks = append(u.chunks, bytes.NewReader(bytes.Clone(chunk)))
		return nil
	}
	if !u.all.disk.TryAcquire(size) {
		return errManyUploads
	}
	u.onDisk += size
	err := u.ensureFile()
	if err == nil {
		_, err = u.file.Write(chunk)
	}
	if err != nil {
		return fmt.Errorf("the bridge failed to store the upload: %w", err)
	}
	return nil
}

func (u *upload) ensureFile() (err error) {
	if u.file != nil {
		return nil
	}
	for _, dir := range u.all.dirs {
		if u.file, err = os.CreateTemp(dir, "blindpost-upload-"); err == nil {
			_ = os.Remove(u.file.Name()) // so that a kill leaves nothing; Windows allows it only in close
			return nil
		}
	}
	return err
}

func (u *upload) content() io.Reader {
	start := io.MultiReader(u.chunks...)
	if u.file == nil {
		return start
	}
	return io.MultiReader(start, io.NewSectionReader(u.file, 0, u.onDisk))
}

func (u *upload) close() {
	if u.file != nil {
		_ = u.file.Close()
		_ = os.Remove(u.file.Name())
	}
	u.all.memory.Release(u.inMemory)
	u.all.disk.Release(u.onDisk)
}

// readPicture receives and converts a body whose start has been read.
func (b *body) readPicture(start []byte) (card.Picture, error) {
	if b.request.ContentLength > picture.MaxFileBytes {
		return card.Picture{}, errLongUpload
	}
	u := &upload{all: b.uploads}
	defer u.close()
	if err := u.receive(io.MultiReader(bytes.NewReader(start), b)); err != nil {
		return card.Picture{}, err
	}
	b.setDeadlines(time.Time{}, time.Time{}) // the wait for the decoder is not the sender's
	defer b.beginStep()
	return picture.ForNotification(u.content())
}

// readUpload takes a picture. Any other file, and a picture that cannot be sent, is named below the message's words.
func (m *message) readUpload(p parameters, body *body, start []byte, kind string) *refusal {
	err := picture.ErrFormat
	if kind == readable.KindPicture {
		m.picture, err = body.readPicture(start)
	}
	if err == nil {
		return nil
	}
	body.discard()
	if p["message"] == "" && p["title"] == "" {
		return refuse(codeAttachment, "this request has no text, and its file cannot be sent: "+err.Error())
	}
	m.leftOut = append(m.leftOut, "its file ("+err.Error()+")")
	m.missing = readable.FileLeftOut(kind, max(body.total, body.request.ContentLength))
	if kind == readable.KindPicture {
		m.missing = "(A picture was left out: " + err.Error() + ".)"
	}
	return nil
}
