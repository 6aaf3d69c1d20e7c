//go:build agents && linux

package codingagents

import (
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"blindpost/internal/app/inbox"
)

// desktop mocks the screen lock of logind and the idle monitor of GNOME, on a real D-Bus daemon that
// serves as both the system bus and the session bus.
type desktop struct {
	locked atomic.Bool
	// left is when the user gave their last input, in Unix milliseconds. It is 0 while they keep moving the mouse.
	left atomic.Int64
}

func (c *computer) startDesktop() *desktop {
	address := "unix:path=" + c.root + "/bus"
	c.write(c.root+"/bus.conf", `<busconfig><listen>`+address+`</listen><auth>EXTERNAL</auth>
<policy context="default"><allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`)
	c.background("dbus-daemon", "--nofork", "--config-file", c.root+"/bus.conf")
	var bus *dbus.Conn
	c.await("the bus", func() bool {
		var err error
		bus, err = dbus.Connect(address)
		return err == nil
	})
	c.env = append(c.env, "DBUS_SYSTEM_BUS_ADDRESS="+address, "DBUS_SESSION_BUS_ADDRESS="+address, "WAYLAND_DISPLAY=mock")

	d := new(desktop)
	properties := func(path string, values func() object) {
		getAll := func(string) (map[string]any, *dbus.Error) { return values(), nil }
		must(0, bus.ExportMethodTable(object{"GetAll": getAll}, dbus.ObjectPath(path), "org.freedesktop.DBus.Properties"))
	}
	const session = "/org/freedesktop/login1/session/_32"
	properties(fmt.Sprint("/org/freedesktop/login1/user/_", os.Getuid()), func() object {
		return object{"Display": struct {
			ID   string
			Path dbus.ObjectPath
		}{"2", session}}
	})
	properties(session, func() object {
		return object{"Type": "wayland", "LockedHint": d.locked.Load(), "IdleHint": false, "IdleSinceHint": uint64(0)}
	})
	idleTime := func() (uint64, *dbus.Error) {
		if left := d.left.Load(); left != 0 {
			return uint64(time.Now().UnixMilli() - left), nil
		}
		return 0, nil
	}
	must(0, bus.ExportMethodTable(object{"GetIdletime": idleTime}, "/org/gnome/Mutter/IdleMonitor/Core", "org.gnome.Mutter.IdleMonitor"))
	for _, name := range []string{"org.freedesktop.login1", "org.gnome.Mutter.IdleMonitor"} {
		must(bus.RequestName(name, 0))
	}
	return d
}

// The hook uses the desktop's idle time and screen lock to decide whether the user is present.
func TestClaudeOnALinuxDesktop(t *testing.T) {
	isolate(t, func(c *computer) {
		d := c.startDesktop()
		c.setUpClaude("--idle=5s", "--finished-after=5s")
		term := c.claude()
		p := c.phone

		c.step("work in another window keeps the phone silent, and a locked screen ends that")
		k := c.model.task()
		p.silentDuring(func() {
			term.shows(term.start(k).done())
			time.Sleep(shortIdle + 9*time.Second) // long enough that terminal input alone would count the user as away
		})
		d.locked.Store(true)
		p.notice(k.done())
		d.locked.Store(false)

		c.step("focus events after the user has left do not release a subagent's prompt")
		k = c.delegated(bash("touch sub"))
		k.gate = make(chan struct{})
		term.start(k)
		d.left.Store(time.Now().UnixMilli())
		close(k.gate)
		r := p.card("touch sub")
		for range 2 {
			term.press("FocusOut")
			time.Sleep(time.Second)
		}
		p.answer(r, yes, inbox.Taken)
		c.ran("sub")
	})
}
