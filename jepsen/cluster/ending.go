package cluster

import (
	"os"
	"strings"
	"syscall"
	"time"
)

// removedStatus is the exit status of a node that was removed from its cluster.
const removedStatus = 3

// Exit is an unexpected end of a process.
type Exit struct {
	Node string    `json:"node"`
	Time time.Time `json:"time"`
	// Program is the path of what the process ran.
	Program string `json:"program"`
	// Asked is the end that was expected, if any.
	Asked string `json:"asked,omitempty"`
	// How describes the exit status, Tail is the end of the log.
	How  string `json:"how"`
	Tail string `json:"tail"`
}

// IsSlowStop reports whether the process was asked to stop, and gave up waiting for Raft's shutdown.
func (e Exit) IsSlowStop() bool {
	return e.Asked == string(onRequest) && strings.HasSuffix(e.Tail, "atoll: close replica: context deadline exceeded\n")
}

// ending is the expected end of a process.
type ending string

const (
	// notAtAll: the process should run, and is restarted.
	notAtAll ending = ""
	// anyhow: its disks fail under it.
	anyhow ending = "loss of power"
	// byKill: by SIGKILL. A process that crashed right before has another status.
	byKill ending = "SIGKILL"
	// onRequest: by itself, with status 0.
	onRequest ending = "SIGTERM"
	// whenRemoved: by itself, with removedStatus. A clone and a node with lost writes end like that, too.
	whenRemoved ending = "exit status 3"
)

// fits reports whether a process ended as expected. The state is nil if it is unknown.
func (e ending) fits(state *os.ProcessState) bool {
	if e == notAtAll || e == anyhow || state == nil {
		return e == anyhow
	}
	status, ok := state.Sys().(syscall.WaitStatus)
	switch {
	case !ok:
		return false
	case e == byKill:
		return status.Signaled() && status.Signal() == syscall.SIGKILL
	case e == onRequest:
		return status.Exited() && status.ExitStatus() == 0
	}
	return status.Exited() && status.ExitStatus() == removedStatus
}
