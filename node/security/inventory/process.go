package inventory

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"time"
)

// maxComplaintBytes is how much of the child's standard error is looked at.
const maxComplaintBytes = 4 << 10

// process is a running child. unpack.Main describes what goes through its pipes.
type process struct {
	cmd       *exec.Cmd
	layers    io.Writer
	answers   *bufio.Reader
	complaint complaint
	// cpu is the CPU time that it had taken at its last answer, or at its end.
	cpu time.Duration
	// ended releases the thread that has started it.
	ended chan struct{}
}

// startProcess starts a child. The caller must call end.
func startProcess(argv []string) (*process, error) {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = []string{"GOMAXPROCS=1"} // The node's own may have secrets.
	cmd.SysProcAttr = endingWithThread()
	layers, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, layers: layers, answers: bufio.NewReader(answers), ended: make(chan struct{})}
	cmd.Stderr = &p.complaint
	started := make(chan error)
	go func() { // The child dies with this thread, so it outlives no node. Go ends no thread that is locked like this.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		<-p.ended
	}()
	if err := <-started; err != nil {
		close(p.ended)
		return nil, err
	}
	return p, nil
}

// answer waits for a layer's compressed list. After the last one, the child reads no other layer.
func (p *process) answer() (packed []byte, last bool, err error) {
	line, err := p.answers.ReadSlice('\n')
	if err != nil {
		return nil, false, err
	}
	var size uint64
	if _, err := fmt.Sscan(string(line), &size, &p.cpu, &last); err != nil {
		return nil, false, err
	}
	if size > maxListBytes {
		return nil, false, errListTooLarge
	}
	packed = make([]byte, size)
	_, err = io.ReadFull(p.answers, packed)
	return packed, last, err
}

func (p *process) kill() { _ = p.cmd.Process.Kill() } // It may have ended.

// end kills the child, and waits until it is gone.
func (p *process) end() {
	defer close(p.ended)
	p.kill()
	_ = p.cmd.Wait() // ProcessState says how it has ended.
	if state := p.cmd.ProcessState; state != nil {
		p.cpu = state.UserTime() + state.SystemTime()
	}
}

// complaint keeps the first bytes that are written to it.
type complaint struct{ kept bytes.Buffer }

func (c *complaint) Write(p []byte) (int, error) {
	c.kept.Write(p[:min(len(p), maxComplaintBytes-c.kept.Len())])
	return len(p), nil
}
