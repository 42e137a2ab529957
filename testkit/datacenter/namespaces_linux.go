package datacenter

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

const threadNamespace = "/proc/thread-self/ns/net"

// newNamespace creates a network namespace with a TUN device. Both last while their files are open.
func newNamespace() (namespace, device *os.File, err error) {
	enter := func() error { return os.NewSyscallError("unshare", unix.Unshare(unix.CLONE_NEWNET)) }
	err = visit(enter, func() (err error) {
		if device, err = openTUN(); err != nil {
			return err
		}
		if namespace, err = os.Open(threadNamespace); err != nil {
			_ = device.Close()
		}
		return err
	})
	return namespace, device, err
}

// openTUN attaches the device before Go's poller sees the file, which cannot be polled until then.
func openTUN() (*os.File, error) {
	const path = "/dev/net/tun"
	request, err := unix.NewIfreq(tunName)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("create a TUN device: %w", err)
	}
	return os.NewFile(uintptr(fd), path), nil
}

// within runs do in a network namespace. The sockets that it opens stay there.
func within(namespace *os.File, do func() error) error {
	return visit(func() error { return setNamespace(namespace) }, do)
}

func setNamespace(namespace *os.File) error {
	return os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET))
}

// visit runs do on a thread that enter has moved to another network namespace, and moves the thread back.
func visit(enter, do func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer func() { _ = home.Close() }()
	if err := enter(); err != nil {
		return err
	}
	defer func() {
		if err := setNamespace(home); err != nil {
			panic(err) // any goroutine could run on this thread next
		}
	}()
	return do()
}
