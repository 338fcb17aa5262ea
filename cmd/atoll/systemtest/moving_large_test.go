package systemtest

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/gateway/transfer"
)

var importRepositories = flag.Int("import-repositories", 0, "TestImportKilled takes so many repositories of 20 tags and 20 MB, and checks its speed")

// largeFolder is the folder of a docker-registry. Each tag has a config and a layer of its own, and a layer that all share.
type largeFolder struct {
	dir string
	// tags has digests by the paths of URLs, blobs the repository and file for each digest.
	tags  map[string]string
	blobs map[string][2]string
	bytes int64
}

func writeLargeFolder(t *testing.T, repositories, layerBytes int) *largeFolder {
	f := &largeFolder{dir: t.TempDir(), tags: map[string]string{}, blobs: map[string][2]string{}}
	data := func(content []byte) (digest, path string) {
		digest = digestOf(content)
		path = f.dir + "/docker/registry/v2/blobs/sha256/" + digest[7:9] + "/" + digest[7:] + "/data"
		writeBelow(t, path, content)
		return digest, path
	}
	link := func(dir, digest string) {
		writeBelow(t, f.dir+"/docker/registry/v2/repositories/"+dir+"/link", []byte(digest))
	}
	blob := func(repository, kind string, content []byte) string {
		rand.Read(content[:16])
		digest, path := data(content)
		link(repository+"/_layers/sha256/"+digest[7:], digest)
		f.blobs[digest], f.bytes = [2]string{repository, path}, f.bytes+int64(len(content))
		return fmt.Sprintf(`{"mediaType":"application/vnd.oci.image.%s","digest":%q,"size":%d}`, kind, digest, len(content))
	}
	layer := randomBytes(layerBytes)
	base := blob("base", "layer.v1.tar", layer)
	shared := digestOf(layer)
	for i := range repositories * 20 {
		repository, tag := fmt.Sprintf("team/app%04d", i/20), fmt.Sprint("v", i%20)
		digest, _ := data(fmt.Appendf(nil, `{"schemaVersion":2,"config":%s,"layers":[%s,%s]}`,
			blob(repository, "config.v1+json", layer[:1500]), base, blob(repository, "layer.v1.tar", layer)))
		f.tags["/v2/"+repository+"/manifests/"+tag] = digest
		for _, dir := range []string{"revisions/sha256/" + digest[7:], "tags/" + tag + "/index/sha256/" + digest[7:], "tags/" + tag + "/current"} {
			link(repository+"/_manifests/"+dir, digest)
		}
		link(repository+"/_layers/sha256/"+shared[7:], shared)
	}
	return f
}

// eachBlob works on as many blobs at a time as an import does, and returns how long that took.
func (f *largeFolder) eachBlob(t *testing.T, work func(repository, digest string, file *os.File) error) time.Duration {
	began := time.Now()
	var group errgroup.Group
	group.SetLimit(transfer.DefaultParallel)
	for digest, at := range f.blobs {
		group.Go(func() error {
			file, err := os.Open(at[1])
			if err != nil {
				return err
			}
			defer file.Close()
			return work(at[0], digest, file)
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

// cool takes the blobs out of the page cache.
func (f *largeFolder) cool(t *testing.T) {
	unix.Sync()
	f.eachBlob(t, func(_, _ string, file *os.File) error { return unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) })
}

// readAndStore returns how long a node of its own takes to store only the blobs, by one request each.
func (f *largeFolder) readAndStore(t *testing.T, client *http.Client) time.Duration {
	c := startDev(t, t.TempDir(), "--nodes=1")
	host := c.host("n1")
	f.cool(t)
	took := f.eachBlob(t, func(repository, digest string, file *os.File) error {
		q, _ := http.NewRequest(http.MethodPost, "http://"+host+"/v2/"+repository+"/blobs/uploads/?digest="+digest, file)
		q.ContentLength, _ = file.Seek(0, io.SeekEnd)
		_, _ = file.Seek(0, io.SeekStart)
		response, err := client.Do(q)
		if err != nil || response.StatusCode != http.StatusCreated {
			return fmt.Errorf("%v, %v", response, err)
		}
		return response.Body.Close()
	})
	c.stop()
	if err := os.RemoveAll(c.dir); err != nil {
		t.Fatal(err)
	}
	return took
}

// An import that is killed goes on where it was, and every digest is the same.
func TestImportKilled(t *testing.T) {
	besideOthers(t)
	repositories, layerBytes := cmp.Or(*importRepositories, 10), 2000
	if *importRepositories > 0 {
		layerBytes = 1e6
	}
	f := writeLargeFolder(t, repositories, layerBytes)
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: transfer.DefaultParallel}}
	defer client.CloseIdleConnections()
	var plain time.Duration
	if *importRepositories > 0 {
		t.Log("the folder is written")
		plain = f.readAndStore(t, client)
		t.Logf("%d blobs with %d MB are read and stored in %s", len(f.blobs), f.bytes/1e6, plain)
		f.cool(t)
	}
	c := startDev(t, t.TempDir(), "--nodes=1")
	node := "http://" + c.host("n1")
	newImport := func(where string) *exec.Cmd {
		return exec.CommandContext(t.Context(), program(t, "atoll"), "image", "import", f.dir, "--json", where)
	}
	finish := func() (report transfer.Report) {
		cmd, began := newImport("--data="+c.dir), time.Now()
		if out, err := cmd.Output(); err != nil || json.Unmarshal(out, &report) != nil {
			t.Fatalf("%v: %s", err, out)
		}
		t.Logf("%+v in %s, with %s of processor time and %d MiB of memory", report.Counts, time.Since(began),
			cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10)
		return report
	}

	first, began := newImport("--data="+c.dir), time.Now()
	if plain == 0 { // A small import must not end before it is killed.
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: c.host("n1")})
		proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
		holding := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			if q.URL.Path == fmt.Sprintf("/v2/team/app%04d/manifests/v19", repositories-1) {
				<-q.Context().Done()
			}
			proxy.ServeHTTP(w, q)
		}))
		t.Cleanup(holding.Close)
		first = newImport("--server=" + holding.URL)
	}
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	proctest.Eventually(t, proctest.CommandTimeout+4*plain, "half of it is imported", func() bool {
		return proctest.HTTPStatus(t, fmt.Sprintf("%s/v2/team/app%04d/manifests/v0", node, repositories/2)) == http.StatusOK
	})
	_ = first.Process.Kill()
	if err := first.Wait(); !strings.Contains(fmt.Sprint(err), "killed") {
		t.Fatalf("the import has ended by itself: %v", err)
	}
	rest := finish()
	took := time.Since(began)
	t.Logf("both runs took %s, %.0f MB/s", took, float64(f.bytes)/1e6/took.Seconds())
	if rest.TagsUnchanged == 0 || rest.Tags+rest.TagsUnchanged != len(f.tags) || rest.Blobs > 2*rest.Tags {
		t.Error("the second run has not sent just the rest")
	}
	if plain > 0 && took > 2*plain {
		t.Error("the import has less than half of the speed at which its blobs are read and stored")
	}
	if finish().TagsUnchanged != len(f.tags) {
		t.Error("the third run has found something to do")
	}

	for path, digest := range f.tags {
		if _, content := request(t, http.MethodGet, node+path, nil); digestOf(content) != digest {
			t.Fatalf("%s is %s, want %s", path, content, digest)
		}
	}
	out, err := exec.CommandContext(t.Context(), program(t, "atoll"), "cluster", "verify",
		"--data="+c.dir).CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf("read %d blobs and %d manifests", len(f.blobs), len(f.tags))) {
		t.Errorf("verify: %v: %s", err, out)
	}
}
