package main

import (
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// diskFault is what the calls of a disk do while it lasts. The zero value of a field leaves that call alone.
type diskFault struct {
	write, space error
	isFull       bool
	hangs        bool
}

// breakDisk restarts the first node with a disk that has the fault from begin until end.
func (s *site) breakDisk(fault diskFault) (begin, end func()) {
	var lasts atomic.Bool
	over := make(chan struct{})
	change := func(_ string, calls *disk.Calls) {
		working := *calls
		calls.Write = func(f *os.File, pieces [][]byte) error {
			if lasts.Load() && fault.write != nil {
				return fault.write
			}
			return working.Write(f, pieces)
		}
		calls.Space = func(dir string) (free, total uint64, err error) {
			free, total, err = working.Space(dir)
			switch {
			case !lasts.Load():
			case fault.hangs:
				<-over
			case fault.isFull, fault.space != nil:
				return 0, total, fault.space
			}
			return free, total, err
		}
	}
	m := s.Members[0]
	m.Stop()
	m.Tune = func(cfg *blobstore.Config) { cfg.ChangeCalls, cfg.DiskProbeInterval = change, 50*time.Millisecond }
	m.Start()
	m.WaitReady()
	end = func() {
		if lasts.Swap(false) {
			close(over)
		}
	}
	s.t.Cleanup(end)
	return func() { lasts.Store(true) }, end
}

func TestAllSayWhyADiskTakesNothing(t *testing.T) {
	needtest.Slow(t, "waits for pushes to give up")
	t.Parallel()
	for state, c := range map[layout.DiskState]struct {
		fault        diskFault
		push, advice string
	}{
		layout.DiskOutOfBytes:   {diskFault{isFull: true}, "out of space", "delete images forever"},
		layout.DiskOutOfInodes:  {diskFault{space: layout.DiskOutOfInodes}, "out of inodes", "delete files of other programs"},
		layout.DiskExhausted:    {diskFault{write: syscall.ENOSPC}, "although its file system reports room", "enlarge the thin pool"},
		layout.DiskReadOnly:     {diskFault{write: syscall.EROFS}, "is read-only", "mount it again for writing"},
		layout.DiskNotPermitted: {diskFault{write: syscall.EACCES}, "can't be written by the node's user", "to the node's user"},
		layout.DiskFailed:       {diskFault{write: syscall.EIO}, "a disk has failed", "has failed: mount it again"},
		layout.DiskHanging:      {diskFault{hangs: true}, "does not answer", "check its path"},
	} {
		t.Run(string(state), func(t *testing.T) {
			s := startSite(t, 1)
			begin, end := s.breakDisk(c.fault)
			s.push("app", "1")
			deleted := s.push("app", "deleted")
			s.atoll("image delete app@" + deleted)
			begin()
			shown := `atoll_disk_state{folder="` + s.Members[0].Config.Home() + `",name="n1",state="` + string(state) + `"} 1`
			s.await("the disk's state", func() bool { return strings.Contains(s.metrics(), shown) })

			status, never := http.StatusServiceUnavailable, "!delete images"
			if state == layout.DiskOutOfBytes {
				status, never = http.StatusInsufficientStorage, "!out of service"
			}
			layer := nodetest.Bytes(99, layerBytes)
			s.has("the push", s.http(status, "POST", "/v2/app/blobs/uploads/?digest="+nodetest.Digest(layer), string(layer)), c.push, never)
			_, advice, _ := strings.Cut(s.atoll("status", "pushes of new layers fail", never), "to do")
			s.has("the advice", advice, c.advice)
			s.refused("why app:2 --push", c.push)
			if state.CanBeRead() && state != layout.DiskOutOfBytes {
				s.atoll("why app:1")
				s.atoll("image list app --deleted", deleted)
			}
			if end(); state != layout.DiskExhausted { // That one rests for half a minute.
				s.await("a push", func() bool { _, err := s.PushBlob("app", layer, s.Members...); return err == nil })
			}
		})
	}
}

func TestWhyMeetsEveryPlatform(t *testing.T) {
	s := startSite(t, 1)
	amd64, arm64 := s.push("app", "1-amd64"), s.push("app", "1-arm64")
	s.http(201, "PUT", "/v2/app/manifests/1", index(amd64, arm64))
	s.atoll("why app:1")
	s.atoll("gate ban app@" + arm64 + " --reason leaks")
	s.refused("why app:1", "not its part "+arm64)
}

func TestWhyReadsTheLayers(t *testing.T) {
	s := startSite(t, 1)
	s.push("app", "1")
	for _, file := range s.Members[0].ShardFiles() {
		nodetest.FlipBit(t, file)
	}
	s.refused("why app:1", "")
}

func TestStatusAsksTheNodes(t *testing.T) {
	s := startSite(t, 3)
	s.awaitOutput("status", "health ok")
	s.Members[2].Crash()
	s.atoll("status", "n3", "unreachable", "!health ok")
	s.Members[1].Crash()
	s.atoll("status", "without a quorum")
}

func TestQuickStatusAsksTheNodes(t *testing.T) {
	s := startSite(t, 3)
	s.awaitOutput("status", "health ok")
	s.Members[1].Crash()
	var status cluster.Status
	err := remote.SendAPI(t.Context(), s.Members[0].Config.Home(), http.MethodGet, "/status?quick=true", nil, &status)
	if err != nil || status.Health == cluster.HealthOK {
		t.Errorf("the health is %q: %v", status.Health, err)
	}
}
