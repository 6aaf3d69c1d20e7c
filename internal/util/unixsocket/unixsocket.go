// Package unixsocket makes and dials Unix sockets that only their user can open, in folders with paths of any length.
package unixsocket

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// maxAddress is the longest path of a socket that every system takes: sun_path has 104 bytes on macOS and 108 on Linux
// and Windows, with the final zero.
const maxAddress = 103

// address returns a path to the socket folder/name that fits into a socket address, however long the folder's path is.
// It is valid until release is called.
func address(folder, name string) (path string, release func(), _ error) {
	path = filepath.Join(folder, name)
	if strings.HasPrefix(path, "@") { // which would name an abstract socket
		path = "./" + path
	}
	if len(path) <= maxAddress {
		return path, func() {}, nil
	}
	dir, err := os.Open(folder)
	if err != nil {
		return "", nil, err
	}
	// This needs no temporary folder, which a container may lack.
	open := fmt.Sprintf("/proc/self/fd/%d", dir.Fd())
	if _, err := os.Stat(open); err == nil && runtime.GOOS == "linux" {
		return filepath.Join(open, name), func() { _ = dir.Close() }, nil
	}
	_ = dir.Close()
	short, release, err := linkedAddress(folder, name)
	if err != nil {
		// The cause is not wrapped: a missing temporary folder must not read as a missing socket.
		return "", nil, fmt.Errorf("the path %s is %d bytes long, the limit for a socket is %d, and no shorter link to it can be made (%s): choose a data folder with a shorter path",
			path, len(path), maxAddress, err.Error())
	}
	return short, release, nil
}

// linkedAddress is address by way of a symbolic link in a private temporary folder.
func linkedAddress(folder, name string) (path string, release func(), _ error) {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return "", nil, err
	}
	temp, err := os.MkdirTemp("", "bp")
	if err != nil {
		return "", nil, err
	}
	link := filepath.Join(temp, "d")
	release = func() { _, _ = os.Remove(link), os.Remove(temp) }
	path = filepath.Join(link, name)
	if len(path) > maxAddress {
		err = errors.New("the path of the temporary folder is too long as well")
	} else {
		err = os.Symlink(folder, link)
	}
	if err != nil {
		release()
		return "", nil, err
	}
	return path, release, nil
}

// Dial connects to the socket folder/name.
func Dial(ctx context.Context, folder, name string) (net.Conn, error) {
	path, release, err := address(folder, name)
	if err != nil {
		return nil, err
	}
	defer release()
	var d net.Dialer
	return d.DialContext(ctx, "unix", path)
}

// Listen makes the socket in a folder of its own, where nobody else can open it before it has its
// mode, and then puts it in its place. The caller must keep a second process away, because a socket
// that is there is replaced. Closing the listener leaves the file.
func Listen(folder, name string) (net.Listener, error) {
	path := filepath.Join(folder, name)
	if runtime.GOOS == "windows" { // no modes there, and an open file may not be renamed
		_ = os.Remove(path)
		return bind(folder, name)
	}
	privateDir, err := os.MkdirTemp(folder, ".admin-*") // mode 0700
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(privateDir) }()
	l, err := bind(privateDir, "s")
	if err != nil {
		return nil, err
	}
	temporary := filepath.Join(privateDir, "s")
	if err = os.Chmod(temporary, 0o600); err == nil {
		err = os.Rename(temporary, path)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

func bind(folder, name string) (net.Listener, error) {
	path, release, err := address(folder, name)
	if err != nil {
		return nil, err
	}
	defer release()
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	return l, nil
}
