package serve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/node/datafolder"
)

// RunAsOwner starts the command anew, in this process, as the owner of a data folder, if root runs it on another user's. Every file
// then belongs to that user from its creation on, wherever it is and however the command ends. Call it before anything is written.
func RunAsOwner(cmd *cobra.Command, folder string) error {
	if os.Geteuid() != 0 || folder == "" || cmd.Context().Value(ownProgramKey{}) == nil {
		return nil
	}
	uid, gid := ownerOf(folder)
	if uid == 0 {
		return nil
	}
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the path of this program: %w", err)
	}
	// Capabilities belong to threads. Only a new start gives those of one thread to all.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := changeUser(uid, gid); err != nil { // as in a container without capabilities
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: data folder %s belongs to the user with the id %d, and root can't become that user (%v): "+
			"new files will belong to root, so change their owner before that user runs the node\n", folder, uid, err)
		return nil
	}
	if err = passCapabilitiesOn(); err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	return fmt.Errorf("run as the owner of data folder %s: %w: run this command as the user with the id %d", folder, err, uid)
}

// ownerOf returns the user and group of a node's data. Its identity file tells them even in a folder of root that a group may write.
// A folder that is missing goes by its parent.
func ownerOf(folder string) (uid, gid int) {
	var stat unix.Stat_t
	if unix.Stat(filepath.Join(folder, datafolder.IdentityFile), &stat) == nil {
		return int(stat.Uid), int(stat.Gid)
	}
	for errors.Is(unix.Stat(folder, &stat), unix.ENOENT) && filepath.Dir(folder) != folder {
		folder = filepath.Dir(folder)
	}
	return int(stat.Uid), int(stat.Gid)
}

// changeUser changes the user of the process. This thread may take its capabilities back afterwards.
func changeUser(uid, gid int) error {
	if err := unix.Prctl(unix.PR_SET_KEEPCAPS, 1, 0, 0, 0); err != nil {
		return err
	}
	if err := syscall.Setgid(gid); err != nil {
		return err
	}
	return syscall.Setuid(uid)
}

// passCapabilitiesOn gives the next program of this thread the capabilities that root had, which it needs for root's files, low ports
// and floating addresses.
func passCapabilitiesOn() error {
	header, sets := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return err
	}
	for i := range sets {
		sets[i].Inheritable, sets[i].Effective = sets[i].Permitted, sets[i].Permitted
	}
	if err := unix.Capset(&header, &sets[0]); err != nil {
		return err
	}
	for capability := range uintptr(64) {
		if sets[capability/32].Permitted&(1<<(capability%32)) == 0 {
			continue
		}
		if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, capability, 0, 0); err != nil {
			return err
		}
	}
	return nil
}
