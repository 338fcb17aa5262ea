package cache

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// No damage of a file reaches a client, and it costs only that piece.
func TestDamage(t *testing.T) {
	flip := func(at uint64) func(own, _ []byte) []byte {
		return func(own, _ []byte) []byte { own[at] ^= 4; return own }
	}
	for name, damage := range map[string]func(own, other []byte) []byte{
		"first bit": flip(0), "last bit": flip(unit - 1), "checksum": flip(fileBytes(unit) - 1),
		"cut off":       func(own, _ []byte) []byte { return own[:blockBytes] },
		"zeros":         func(own, _ []byte) []byte { return make([]byte, len(own)) },
		"another piece": func(_, other []byte) []byte { return other },
	} {
		for _, when := range []string{"overwritten", "rotten", "stopped"} {
			t.Run(name+", "+when, func(t *testing.T) {
				for _, w := range ways {
					r, b := start(t, 100), newBlob(1, 2*unit, true)
					r.pull(b)
					path := r.files()[0]
					own, ownErr := os.ReadFile(path)
					other, otherErr := os.ReadFile(r.files()[1])
					info, err := os.Stat(path)
					must(t, errors.Join(ownErr, otherErr, err))
					must(t, errors.Join(os.WriteFile(path, damage(own, other), 0), os.Chtimes(path, time.Time{}, info.ModTime())))
					switch {
					case when == "stopped":
						r = r.restart()
					case when == "overwritten":
						must(t, os.Chtimes(path, time.Time{}, info.ModTime().Add(time.Second)))
					case w == plain:
						r.pass(pieceTrust)
					}
					r.client(b, 0, 2*unit).finish(w)
					if _, err := os.Stat(path); err == nil || b.fetched.Load() > 3*unit {
						t.Errorf("%s: the file: %v; %d bytes were fetched", w, err, b.fetched.Load())
					}
					if r.pull(b); !r.Has(b.digest) {
						t.Errorf("%s: the piece does not come back", w)
					}
				}
			})
		}
	}
}

// failingSender fails after some bytes of each file.
type failingSender struct {
	io.Writer
	err error
}

func (s failingSender) SendFile(file *io.LimitedReader) (int64, error) {
	n, _ := io.CopyN(s.Writer, file, 100)
	return n, os.NewSyscallError("sendfile", s.err)
}

func TestSendingFails(t *testing.T) {
	r, b := start(t, 100), newBlob(1, unit, true)
	gone, unlucky := r.client(b, 0, unit), r.client(b, 0, unit)
	if _, err := io.Copy(failingSender{gone, syscall.EPIPE}, gone.ReadCloser); !errors.Is(err, syscall.EPIPE) || !r.Has(b.digest) {
		t.Errorf("to a client that is gone: %v, %+v", err, r.Status())
	}
	if _, err := io.Copy(failingSender{unlucky, syscall.EIO}, unlucky.ReadCloser); err != nil || len(unlucky.left) > 0 {
		t.Errorf("with a bad sector, %d bytes are missing: %v", len(unlucky.left), err)
	}
	must(t, errors.Join(gone.Close(), unlucky.Close()))
	r.want(Status{Misses: 1, Joins: 1, Fills: 1, Rotten: 1})
}

// A failed fill costs its readers a try of their own, and if that fails too, they get an error.
func TestSourceFails(t *testing.T) {
	for name, fault := range map[string]func(io.Reader) io.Reader{
		"error":     iotest.TimeoutReader,
		"too short": func(from io.Reader) io.Reader { return io.LimitReader(from, unit-1) },
		"too long":  func(from io.Reader) io.Reader { return io.MultiReader(from, strings.NewReader("more")) },
	} {
		r, b := start(t, 100), newBlob(1, unit, true)
		var calls atomic.Int32
		b.wrap = func(_ context.Context, from io.Reader) io.Reader {
			if calls.Add(1) == 2 {
				return from
			}
			return fault(from)
		}
		r.pull(b)
		c := r.client(b, 0, unit)
		if _, err := io.Copy(c, c.ReadCloser); err == nil {
			t.Errorf("%s: the client is not told", name)
		}
		c.Close()
		r.want(Status{Misses: 2, Failed: 2})
		if r.Adapt(); len(r.files()) > 0 {
			t.Errorf("%s: %v are left", name, r.files())
		}
	}
}

// A disk that refuses is tried once, and again after the next look at it.
func TestDiskRefuses(t *testing.T) {
	for _, fault := range []func(*rig){
		func(r *rig) { r.cfg.RequireSpace = func(int) error { return syscall.ENOSPC } },
		func(r *rig) { must(t, os.RemoveAll(r.cfg.Dir)) },
	} {
		r, b := start(t, 100), newBlob(1, unit, true)
		sound := r.cfg
		fault(r)
		r.pull(b, b, b)
		r.want(Status{Misses: 3, Failed: 1, Passed: 2})
		r.cfg = sound
		r.Adapt()
		if r.pull(b); !r.Has(b.digest) {
			t.Errorf("the cache does not recover: %+v", r.Status())
		}
	}
}

// Nobody waits long for a disk that hangs, and the fills that hang in it are bounded.
func TestDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, released, began := start(t, 1000), make(chan struct{}), time.Now()
		r.cfg.RequireSpace = func(int) error { <-released; return nil }
		if r.pull(newBlob(0, 10*unit, true)); time.Since(began) != diskPatience {
			t.Errorf("a pull took %s", time.Since(began))
		}
		for i := range byte(maxFills) {
			r.Adapt()
			r.pull(newBlob(i, 10, true))
		}
		close(released)
		if r.work.Wait(); r.Status().Fills != maxFills {
			t.Errorf("%d fills have hung", r.Status().Fills)
		}
	})
}

// One reader waits for a file that hangs. The next ones bypass the cache until the disk answers, and no piece is lost.
func TestReadHangs(t *testing.T) {
	for name, hang := range map[string]func(*readCalls, <-chan struct{}){
		"open": func(calls *readCalls, released <-chan struct{}) {
			calls.open = func(path string) (*os.File, error) {
				<-released
				return os.Open(path)
			}
		},
		"read": func(calls *readCalls, released <-chan struct{}) {
			calls.readResident = func(*os.File, []byte, int64) bool { return false }
			calls.readAt = func(file *os.File, data []byte, offset int64) (int, error) {
				<-released
				return file.ReadAt(data, offset)
			}
		},
	} {
		for _, w := range ways {
			synctest.Test(t, func(t *testing.T) {
				r := start(t, 100)
				b := newBlob(1, 2*unit, true)
				r.pull(b)
				r.pass(pieceTrust)
				released := make(chan struct{})
				hang(&r.calls, released)
				began := time.Now()
				for range 3 {
					r.client(b, 0, 2*unit).finish(w)
				}
				if took := time.Since(began); took != diskPatience || r.Has(b.digest) {
					t.Errorf("%s, %s: three pulls took %s; the cache offers the blob: %t", name, w, took, r.Has(b.digest))
				}
				close(released)
				synctest.Wait()
				b.fetched.Store(0)
				r.client(b, 0, 2*unit).finish(w)
				if fetched := b.fetched.Load(); fetched > 0 {
					t.Errorf("%s, %s: %d bytes were fetched after the disk had answered", name, w, fetched)
				}
			})
		}
	}
}

func TestSlowSourceIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, b := start(t, 100), newBlob(1, unit, true)
		b.wrap = func(_ context.Context, from io.Reader) io.Reader { time.Sleep(3 * diskPatience); return from }
		if r.pull(b); b.fetched.Load() != unit {
			t.Errorf("%d bytes were fetched", b.fetched.Load())
		}
	})
}

// A process that has too many files open does not take that for a fault of the file.
func TestTooManyFilesOpen(t *testing.T) {
	r, b := start(t, 100), newBlob(1, unit, true)
	r.pull(b)
	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 3, Max: limit.Max}))
	r.pull(b)
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit))
	r.pull(b)
	r.want(Status{Blobs: 1, Bytes: unit, Hits: 1, Misses: 2, Fills: 1})
}
