package inventory

import "syscall"

// endingWithThread has the kernel kill a child when the thread that has started it is gone (PR_SET_PDEATHSIG in prctl(2)).
func endingWithThread() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }

// machineMemory returns the bytes of the machine's memory, or 0 if they are not known.
func machineMemory() int64 {
	var info syscall.Sysinfo_t
	_ = syscall.Sysinfo(&info)
	return int64(info.Totalram) * int64(info.Unit)
}
