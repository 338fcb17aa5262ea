package consensus

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

func TestSnapshotMayTravelSlowlyAndBeRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		go func() {
			for range 128 {
				time.Sleep(time.Second)
				_, _ = io.CopyN(io.Discard, far, 64<<10)
			}
			time.Sleep(12 * time.Second)
			_, _ = far.Write([]byte("y"))
		}()
		conn := &watchedConn{Conn: near, meter: flow.NewMeter(near), stallTimeout: 5 * time.Second}
		_, sent := conn.Write(make([]byte, 8<<20))
		_, answered := conn.Read(make([]byte, 1))
		if err := errors.Join(sent, answered); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := conn.Read(make([]byte, 1)); err == nil || time.Since(began) > 6*time.Second {
			t.Errorf("a small call without an answer ends after %s with %v", time.Since(began), err)
		}
	})
}
