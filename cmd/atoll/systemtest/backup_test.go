package systemtest

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
)

var backupGB = flag.Int("backup-gb", 0, "TestBackupKilled takes so many GB, and compares its speed with that of a plain folder")

// maxBackupMiB bounds the memory of a backup or a restore, whatever its size.
const maxBackupMiB = 300

// pushRandom pushes an image with one layer, which is never in memory as a whole.
func pushRandom(t *testing.T, host, repository string, seed byte, size int64) {
	content := func() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{seed}), size) }
	sum := sha256.New()
	_, _ = io.Copy(sum, content()) // which can't fail
	layer, base := fmt.Sprintf("sha256:%x", sum.Sum(nil)), "http://"+host+"/v2/"+repository
	q, err := http.NewRequest(http.MethodPost, base+"/blobs/uploads/?digest="+layer, content())
	must(t, err)
	q.ContentLength = size
	response, err := http.DefaultClient.Do(q)
	must(t, err)
	response.Body.Close()
	request(t, http.MethodPost, base+"/blobs/uploads/?digest="+digestOf([]byte("{}")), []byte("{}"))
	const media = "application/vnd.oci.image."
	manifest := fmt.Appendf(nil, `{"schemaVersion":2,"mediaType":"%smanifest.v1+json","config":{"mediaType":"%[1]sconfig.v1+json","digest":%q,"size":2},"layers":[{"mediaType":"%[1]slayer.v1.tar","digest":%[3]q,"size":%d}]}`,
		media, digestOf([]byte("{}")), layer, size)
	q, err = http.NewRequest(http.MethodPut, fmt.Sprint(base, "/manifests/v", seed), bytes.NewReader(manifest))
	must(t, err)
	q.Header.Set("Content-Type", media+"manifest.v1+json")
	response, err = http.DefaultClient.Do(q)
	must(t, err)
	if response.Body.Close(); response.StatusCode != http.StatusCreated {
		t.Fatalf("push to %s: %s", repository, response.Status)
	}
}

// measured runs a command of atoll to its end, and returns its output and how long it took.
func measured(t *testing.T, args ...string) (string, time.Duration) {
	t.Helper()
	cmd, began := exec.CommandContext(t.Context(), program(t, "atoll"), args...), time.Now()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("atoll %s: %v: %s", args[0], err, out)
	}
	took, mib := time.Since(began), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10
	t.Logf("atoll %s took %s, %s of processor time and %d MiB: %s", args[0], took, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), mib, bytes.TrimSpace(out))
	if *backupGB > 0 && mib > maxBackupMiB {
		t.Errorf("that is more than %d MiB", maxBackupMiB)
	}
	return string(out), took
}

// killed starts a command of atoll, and kills it once a condition holds. It returns how long the command has run.
func killed(t *testing.T, when func() bool, args ...string) time.Duration {
	t.Helper()
	cmd, began := exec.CommandContext(t.Context(), program(t, "atoll"), args...), time.Now()
	must(t, cmd.Start())
	proctest.Eventually(t, proctest.CommandTimeout*time.Duration(1+*backupGB), "atoll "+args[0]+" is under way", when)
	_ = cmd.Process.Kill()
	if err := cmd.Wait(); !strings.Contains(fmt.Sprint(err), "killed") {
		t.Fatalf("atoll %s has ended by itself: %v", args[0], err)
	}
	return time.Since(began)
}

// dropCluster stops a cluster, and frees its disk.
func dropCluster(t *testing.T, c *devCluster) {
	c.stop()
	must(t, os.RemoveAll(c.dir))
}

// An encrypted backup goes to S3 and comes back into an empty cluster, and is killed in each direction.
func TestBackupKilled(t *testing.T) {
	besideOthers(t)
	s3, key, c := s3test.Start(t), filepath.Join(t.TempDir(), "key"), startDev(t, t.TempDir(), "--nodes=1")
	sizes := []int64{40 << 20, 1, 1 << 20, 1 << 20, 1 << 20, 1 << 20, 1 << 20, 17 << 20}
	if *backupGB > 0 {
		sizes = []int64{5<<30 + 1} // S3 takes no more than 5 GiB at once.
		for left := int64(*backupGB)*1e9 - sizes[0]; left > 0; left -= 200e6 {
			sizes = append(sizes, min(left, 200e6))
		}
	}
	for i, size := range sizes {
		pushRandom(t, c.host("n1"), fmt.Sprintf("team/app%02d", i/4), byte(i), size)
	}
	var plainOut, plainIn time.Duration
	if *backupGB > 0 {
		dir, restored := t.TempDir(), startDev(t, t.TempDir(), "--nodes=1")
		_, plainOut = measured(t, "backup", "--blobs", "--data="+c.dir, "--to="+dir)
		_, plainIn = measured(t, "cluster", "restore", "--data="+restored.dir, "--from="+dir)
		dropCluster(t, restored)
		must(t, os.RemoveAll(dir))
	}

	measured(t, "backup", "keygen", key)
	flags := func(endpoint string, args ...string) []string {
		return append(args, "--key-file="+key, "--s3-endpoint="+endpoint, "--s3-ca="+s3.CA, "--s3-credentials-file="+s3.CredentialsFile)
	}
	// A small transfer must not end before it is killed, so a proxy holds one of its requests.
	first := s3.Endpoint
	hold := func(held func(r *http.Request) bool) {
		if *backupGB == 0 {
			first = s3.FaultyEndpoint
			s3.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if held(r) {
					_, _ = io.Copy(io.Discard, r.Body)
					<-r.Context().Done()
				}
				next.ServeHTTP(w, r)
			})
		}
	}
	const place = "s3://" + s3test.Bucket + "/atoll"
	hold(func(r *http.Request) bool { return r.URL.Query().Get("partNumber") == "3" })
	out := killed(t, func() bool {
		stored, _ := filepath.Glob(filepath.Join(s3.Folder, s3test.Bucket, "atoll", "blobs", "*", "*"))
		return len(stored) > len(sizes)/4
	}, flags(first, "backup", "--blobs", "--data="+c.dir, "--to="+place)...)
	if said, err := tryCommand(t, flags(s3.Endpoint, program(t, "atoll"), "backup", "check", "--from="+place)...); err == nil {
		t.Errorf("a backup that was killed counts as whole: %s", said)
	}
	said, rest := measured(t, flags(s3.Endpoint, "backup", "--blobs", "--data="+c.dir, "--to="+place)...)
	if out += rest; strings.Contains(said, fmt.Sprintf("; %d of them new", len(sizes)+1)) {
		t.Error("the second backup has sent everything again")
	}
	dropCluster(t, c)

	c = startDev(t, t.TempDir(), "--nodes=1")
	has := func(i int) bool {
		return proctest.HTTPStatus(t, fmt.Sprintf("http://%s/v2/team/app%02d/manifests/v%d", c.host("n1"), i/4, i)) == http.StatusOK
	}
	hold(func(r *http.Request) bool { return strings.Contains(r.URL.Path, "/blobs/") && has(0) })
	in := killed(t, func() bool { return has(len(sizes) / 4) },
		flags(first, "cluster", "restore", "--data="+c.dir, "--from="+place)...)
	_, rest = measured(t, flags(s3.Endpoint, "cluster", "restore", "--resume", "--data="+c.dir, "--from="+place)...)
	in += rest
	said, _ = measured(t, "cluster", "verify", "--data="+c.dir)
	if !strings.Contains(said, fmt.Sprintf("read %d blobs and %d manifests", len(sizes)+1, len(sizes))) || !has(len(sizes)-1) {
		t.Error("not all has come back")
	}
	if *backupGB > 0 {
		speed := func(took time.Duration) float64 { return float64(*backupGB) * 1000 / took.Seconds() }
		t.Logf("backup: %.0f MB/s to a plain folder, %.0f MB/s encrypted to S3, ratio %.2f", speed(plainOut), speed(out), speed(out)/speed(plainOut))
		t.Logf("restore: %.0f MB/s from a plain folder, %.0f MB/s encrypted from S3, ratio %.2f", speed(plainIn), speed(in), speed(in)/speed(plainIn))
	}
}
