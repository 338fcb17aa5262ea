package inventory

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"
)

// A child that outlived its node would write to a data folder that is being removed, or that the next process uses.
func TestChildEndsWithItsNode(t *testing.T) {
	const folderVariable = "ATOLL_TEST_FOLDER_OF_CHILD"
	if dir := os.Getenv(folderVariable); dir != "" { // This process is the node. Its child inherits the pipe.
		c := child{program: []string{"/bin/sh", "-c", "echo started >&3; exec /bin/sleep 90"}, dir: dir}
		c.room = func() uint64 { return 0 }
		_, err := c.read(t.Context(), sourceOf(nil))
		t.Fatalf("the child has ended: %v", err)
	}
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	node := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	node.Env, node.ExtraFiles = append(os.Environ(), folderVariable+"="+t.TempDir()), []*os.File{to}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	to.Close()
	if _, err := bufio.NewReader(from).ReadString('\n'); err != nil {
		t.Fatalf("the child has not started: %v", err)
	}
	_ = node.Process.Kill()
	_ = node.Wait()
	from.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.ReadAll(from); err != nil {
		t.Errorf("the child still holds its pipe: %v", err)
	}
}
