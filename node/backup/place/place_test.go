package place

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, what string, err error, words string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), words) {
		t.Errorf("%s: %v, want %q", what, err, words)
	}
}

func newKeyFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "key")
	must(t, NewKey(path))
	return path
}

// leastPart is the smallest that S3 takes.
const leastPart = 5 << 20

func open(t *testing.T, cfg Config) *Place {
	t.Helper()
	p, err := Open(cfg)
	must(t, err)
	if b, ok := p.store.(*bucket); ok {
		b.partBytes = leastPart
	}
	t.Cleanup(p.Close)
	return p
}

func inBucket(s *s3test.Server, path string) Config {
	return Config{Location: "s3://" + path, S3: S3Config{Endpoint: s.FaultyEndpoint, CA: s.CA, CredentialsFile: s.CredentialsFile}}
}

func random(size int) []byte {
	return filetest.Noise(size, uint64(size))
}

func write(t *testing.T, p *Place, name string, content []byte) {
	t.Helper()
	must(t, p.Write(t.Context(), name, int64(len(content)), bytes.NewReader(content)))
}

func wantContent(t *testing.T, p *Place, name string, want []byte) {
	t.Helper()
	file, size, err := p.Read(t.Context(), name)
	must(t, err)
	defer file.Close()
	got, err := io.ReadAll(file)
	stat, statErr := p.Stat(t.Context(), name)
	if must(t, errors.Join(err, statErr)); !bytes.Equal(got, want) || size != int64(len(want)) || stat.Size != size {
		t.Errorf("%s has %d bytes, and is said to have %d and %d; want the %d that were written", name, len(got), size, stat.Size, len(want))
	}
}

// All kinds of places behave alike.
func TestPlaces(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	for name, cfg := range map[string]Config{
		"folder": {Location: t.TempDir()}, "encrypted folder": {Location: t.TempDir(), KeyFile: newKeyFile(t)},
		"bucket": inBucket(s, s3test.Bucket+"/a b/"), "encrypted bucket": inBucket(s, s3test.Bucket+"/a"),
	} {
		t.Run(name, func(t *testing.T) {
			if name == "encrypted bucket" {
				cfg.KeyFile = newKeyFile(t)
			}
			p, ctx := open(t, cfg), t.Context()
			must(t, errors.Join(p.CheckWritable(ctx, "other"), p.Mark(ctx)))
			blobs := map[string]bool{}
			for _, size := range []int{0, 1, chunkBytes, chunkBytes + 1, leastPart + 1} {
				name, err := p.BlobName(fmt.Sprintf("sha256:%064x", size))
				must(t, err)
				write(t, p, name, random(size))
				broken := errors.New("wrong digest")
				if err := p.Write(ctx, name, int64(size), io.MultiReader(bytes.NewReader(make([]byte, size)), iotest.ErrReader(broken))); err != broken {
					t.Errorf("a source that fails at its end: %v", err)
				}
				wantContent(t, p, name, random(size))
				blobs[name] = true
			}
			write(t, p, "blobs/notes", nil)
			must(t, p.EachBlob(ctx, func(name string) error {
				if !blobs[name] {
					t.Errorf("%s counts as a blob", name)
				}
				delete(blobs, name)
				must(t, p.Remove(ctx, name))
				if _, _, err := p.Read(ctx, name); !errors.Is(err, fs.ErrNotExist) {
					t.Errorf("%s after its removal: %v", name, err)
				}
				return nil
			}))
			if len(blobs) > 0 {
				t.Errorf("%v are not listed", blobs)
			}

			lock, err := p.Lock(ctx)
			must(t, err)
			_, err = open(t, cfg).Lock(ctx)
			scheduled, scheduledErr := p.IsScheduled(ctx)
			if must(t, errors.Join(lock.Check(), scheduledErr, p.Tidy(ctx))); !errors.Is(err, ErrBusy) || !scheduled {
				t.Errorf("a second writer: %v; the place counts as scheduled: %t", err, scheduled)
			}
			lock.Release()
			lock, err = open(t, cfg).Lock(ctx)
			must(t, err)
			lock.Release()
		})
	}
}

func TestFileOfSeveralSyncsIsWhole(t *testing.T) {
	p := open(t, Config{Location: t.TempDir()})
	for _, size := range []int{syncBytes, syncBytes + 1} {
		write(t, p, "large", random(size))
		wantContent(t, p, "large", random(size))
	}
}

func TestKeys(t *testing.T) {
	t.Parallel()
	dir, plain, key, ctx := t.TempDir(), t.TempDir(), newKeyFile(t), t.Context()
	wantError(t, "a second key in one file", NewKey(key), "exists")
	p := open(t, Config{Location: dir, KeyFile: key})
	must(t, p.Mark(ctx))
	wantError(t, "no key", open(t, Config{Location: dir}).CheckWritable(ctx, "summary"), "is encrypted")
	wantError(t, "another key", open(t, Config{Location: dir, KeyFile: newKeyFile(t)}).CheckWritable(ctx, "summary"), "not the one")

	write(t, p, "summary", random(3*chunkBytes))
	must(t, os.WriteFile(filepath.Join(dir, markFile), nil, 0o600))
	must(t, p.CheckKey(ctx, "summary")) // A damaged mark loses nothing.
	must(t, os.Truncate(filepath.Join(dir, "summary"), p.key.headerBytes+2*(chunkBytes+tagBytes)))
	content, _, err := p.Read(ctx, "summary")
	must(t, err)
	defer content.Close()
	if _, err := io.ReadAll(content); err == nil {
		t.Error("a file that was cut between two chunks reads as whole")
	}

	write(t, open(t, Config{Location: plain}), "notes", nil)
	forged := open(t, Config{Location: plain, KeyFile: key})
	wantError(t, "a place that is not empty", forged.CheckWritable(ctx, "summary"), "new, empty place")
	wantError(t, "plain files in place of encrypted ones", forged.CheckKey(ctx, "notes"), "not encrypted")
}

// Whoever may push decides what is in a blob.
func TestABlobDoesNotPassForMetadata(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := open(t, Config{Location: dir, KeyFile: newKeyFile(t)})
	write(t, p, "blobs/ab/cd", []byte("a state with a stranger's account"))
	must(t, os.Rename(filepath.Join(dir, "blobs/ab/cd"), filepath.Join(dir, "metadata-1.atoll")))
	_, _, err := p.Read(t.Context(), "metadata-1.atoll")
	wantError(t, "the blob", err, "somebody has replaced it")
}

func TestKeyFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	own, err := readKey(newKeyFile(t))
	must(t, err)
	secret, path := own.identity.String(), filepath.Join(t.TempDir(), "key")
	for text, want := range map[string]string{
		"\ufeff# created: today\r\n\r\n  " + secret + " \r\n": "", secret: "", "": "has no key", secret[:40]: "damaged", secret + "\n" + secret: "several keys",
		own.identity.Recipient().String(): "public key",
	} {
		must(t, os.WriteFile(path, []byte(text), 0o600))
		k, err := readKey(path)
		if want == "" && (err != nil || k.hide("x") != own.hide("x")) || !strings.Contains(fmt.Sprint(err), want) || strings.Contains(fmt.Sprint(err), secret[20:30]) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// The names of blobs are part of the format of backups.
func TestNamesNeverChange(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(path, []byte("AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX"), 0o600))
	name, err := open(t, Config{Location: t.TempDir(), KeyFile: path}).BlobName("sha256:" + strings.Repeat("0", 64))
	if want := "blobs/1a/1a7d4832e729b13f871cee837faaf5027122f285c98619272c319202fc5c62e0"; name != want || err != nil {
		t.Errorf("%s, %v; want %s", name, err, want)
	}
}

func TestTheProgramAgeOpensFiles(t *testing.T) {
	t.Parallel()
	needtest.Programs(t, "age")
	dir, key := t.TempDir(), newKeyFile(t)
	write(t, open(t, Config{Location: dir, KeyFile: key}), "file", random(2*chunkBytes))
	if got, err := exec.Command("age", "--decrypt", "--identity", key, filepath.Join(dir, "file")).Output(); err != nil || !bytes.Equal(got, random(2*chunkBytes)) {
		t.Errorf("age has read %d bytes: %v", len(got), err)
	}
}
