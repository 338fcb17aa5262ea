package inventory

import "syscall"

// endingWithThread has the kernel kill a child when the thread that has started it is gone (PR_SET_PDEATHSIG in prctl(2)).
func endingWithThread() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
