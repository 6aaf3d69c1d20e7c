package bridge

import (
	"bytes"
	"image"
	"image/png"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"blindpost/cmd/blindpost/internal/computer/picture"
	"blindpost/internal/app/inbox"
)

// snapshot is a PNG that is 400 pixels wide, and longer than startBytes.
func snapshot(t *testing.T) string {
	var file bytes.Buffer
	encoder := png.Encoder{CompressionLevel: png.NoCompression}
	if err := encoder.Encode(&file, image.NewGray(image.Rect(0, 0, 400, 300))); err != nil {
		t.Fatal(err)
	}
	return file.String()
}

// newPictureBench checks at the end that the uploads have left nothing behind.
func newPictureBench(t *testing.T) *bench {
	b := newBench(0)
	dir := t.TempDir()
	b.uploads = newUploads(filepath.Join(dir, "missing"), dir)
	t.Cleanup(func() {
		left, _ := os.ReadDir(dir)
		if len(left) > 0 || !b.uploads.memory.TryAcquire(uploadMemory) || !b.uploads.disk.TryAcquire(uploadDisk) {
			t.Errorf("the uploads have not given back their room, or have left %v", left)
		}
	})
	return b
}

func TestAnUploadIsThePicture(t *testing.T) {
	for head, text := range map[string]string{
		"PUT /cameras":                          "",
		"PUT /cameras\nTags: gate":              "Tags: gate",
		"POST /cameras?filename=a.png&m=Motion": "Motion",
	} {
		b := newPictureBench(t)
		w := b.do(head + "\n\n" + snapshot(t))
		if len(b.sent) != 1 || b.sent[0].Picture.Width != 400 || b.sent[0].Body != text || b.log.Len() > 0 {
			t.Errorf("%q: sent %+v, answered %s, want a picture 400 pixels wide, the text %q and no log", head, b.sent, w.Body, text)
		}
	}
	newBench(1).wantSent(t, "PUT /t?m=Motion\n\n"+snapshot(t), inbox.Notification{Source: "t", Body: "Motion\n\n(A picture was left out.)"})
	newPictureBench(t).wantSent(t, "PUT /t?m=Motion&attach=http://127.0.0.1/a.png", inbox.Notification{Source: "t", Body: "Motion", URL: "http://127.0.0.1/a.png"})
}

func TestAFileThatCannotBeSentIsNamed(t *testing.T) {
	file := snapshot(t)
	b := newPictureBench(t)
	wantNamed := func(want string, length int64, body ...io.Reader) {
		t.Helper()
		b.sent = nil
		r := httptest.NewRequest(http.MethodPut, "/t?m=Motion&auth="+testToken, io.MultiReader(body...))
		r.ContentLength = length
		b.ServeHTTP(httptest.NewRecorder(), r)
		if len(b.sent) != 1 || !strings.HasPrefix(b.sent[0].Body, "Motion\n\n(A ") || !strings.Contains(b.sent[0].Body, want) {
			t.Errorf("sent %+v, want %q", b.sent, want)
		}
	}
	wantNamed("damaged", -1, strings.NewReader(file[:1000]))
	wantNamed("JPEG or PNG", -1, strings.NewReader("GIF89a\x01\x00\x01\x00\x00\x00\x00"))
	wantNamed("PDF of 100 kB", -1, strings.NewReader("%PDF-1.7\n"), io.LimitReader(filler{}, 100_000))
	wantNamed("upload is incomplete", -1, strings.NewReader(file), iotest.ErrReader(io.ErrUnexpectedEOF))
	wantNamed("at most 64 MiB", picture.MaxFileBytes+1, strings.NewReader(file))
	wantNamed("at most 64 MiB", -1, strings.NewReader(file), io.LimitReader(filler{}, picture.MaxFileBytes))

	b.uploads.disk.TryAcquire(uploadDisk)
	wantNamed("256 MiB in total", -1, strings.NewReader(file), io.LimitReader(filler{}, uploadMemory))
	b.uploads.disk.Release(uploadDisk)

	if w := b.do("PUT /t\n\n" + file[:1000]); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "damaged") {
		t.Errorf("without any words the answer is %s, want a 400 for a damaged picture", w.Body)
	}
}

func TestAStalledUploadHoldsUpNoOther(t *testing.T) {
	b := newPictureBench(t)
	file := snapshot(t)
	body, sender := io.Pipe()
	stalled := make(chan int)
	go func() { stalled <- post(b.handler, body).Code }()
	// It leaves the other upload memory for only a part of its file.
	_, _ = io.WriteString(sender, file+strings.Repeat("x", uploadMemory-len(file)*3/2))
	if w := post(b.handler, strings.NewReader(file)); len(b.sent) != 1 || b.sent[0].Picture.Width != 400 {
		t.Errorf("the other upload gets %s, want its picture sent", w.Body)
	}
	_ = sender.Close()
	if status := <-stalled; status != http.StatusOK {
		t.Errorf("the stalled upload gets %d, want 200", status)
	}
}
