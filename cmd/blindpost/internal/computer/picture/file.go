package picture

import (
	"fmt"
	"io"
	"os"
	"syscall"

	"blindpost/internal/app/card"
)

// Converter is [ForNotification] or [ForRequest].
type Converter func(io.Reader) (card.Picture, error)

// FromRegularFile converts the file at a path that a client has named. It refuses pipes and devices, which could block
// the server or be its own input.
func FromRegularFile(path string, convert Converter) (card.Picture, error) {
	// The first check keeps a device from being opened, and the second notices a file that was replaced in between.
	if err := checkRegular(os.Stat(path)); err != nil {
		return card.Picture{}, err
	}
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return card.Picture{}, err
	}
	defer file.Close()
	if err := checkRegular(file.Stat()); err != nil {
		return card.Picture{}, err
	}
	return convert(file)
}

func checkRegular(info os.FileInfo, err error) error {
	if err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("a picture must be a regular file, and %q is not", info.Name())
	}
	return err
}
