package jvm

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"
	"time"

	"lockstep/clusterd/process"
)

// Program is a running class. Its methods may be called from any goroutine.
type Program struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error
}

// Start runs a class of the home; what it prints is appended to the file log. It dies with the caller.
func (h Home) Start(log, class string, args ...string) (*Program, error) {
	return h.StartWith(nil, log, class, args...)
}

// StartWith is Start with JVM options, which override the default ones.
func (h Home) StartWith(options []string, log, class string, args ...string) (*Program, error) {
	return StartCommand(log, h.ArgsWith(options, class, args...)...)
}

// ArgsWith is the command line of StartWith.
func (h Home) ArgsWith(options []string, class string, args ...string) []string {
	line := h.Args(class, args...)
	return slices.Insert(line, len(line)-len(args)-1, options...)
}

// StartCommand is Start for any command line.
func StartCommand(log string, line ...string) (*Program, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open log of %s: %w", line[0], err)
	}
	p := &Program{cmd: exec.Command(line[0], line[1:]...), done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = out, out
	p.cmd.SysProcAttr = process.ChildAttributes()
	started := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // Linux delivers Pdeathsig when the thread that forked ends
		defer close(p.done)
		defer out.Close()
		if err := p.cmd.Start(); err != nil {
			started <- err
			return
		}
		started <- nil
		p.err = p.cmd.Wait()
	}()
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", line[0], err)
	}
	return p, nil
}

// PID is the process id.
func (p *Program) PID() int { return p.cmd.Process.Pid }

// Kill is kill -9, and waits until the program is gone.
func (p *Program) Kill() {
	_ = p.cmd.Process.Signal(syscall.SIGKILL)
	<-p.done
}

// Stop is SIGTERM, and kill -9 after patience.
func (p *Program) Stop(patience time.Duration) {
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(patience):
		p.Kill()
	}
}

// Ended reports whether the program has ended, and how.
func (p *Program) Ended() (error, bool) {
	select {
	case <-p.done:
		return p.err, true
	default:
		return nil, false
	}
}
