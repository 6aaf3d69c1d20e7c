package harness

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// OpenTerminal returns both ends of a pseudo-terminal of 80 columns and 24 rows.
func OpenTerminal(t testing.TB) (person, program *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(t, err)
	t.Cleanup(func() { _ = person.Close() })
	fd := int(person.Fd())
	check(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	check(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}))
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	check(t, err)
	program, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	check(t, err)
	return person, program
}

// StartInTerminal is [StartMerged] in a terminal of [OpenTerminal].
func StartInTerminal(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	person, program := OpenTerminal(t)
	defer program.Close()

	p := newProcess(t, fmt.Sprintf("%.200q", cmd.Args))
	p.stdin = person
	cmd.Stdin = program
	cmd.Stdout = program
	cmd.Stderr = program
	return p.start(cmd, func() { _, _ = io.Copy(&p.Output, person) }) // it ends with an error when the program does
}
