package edge

import (
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// revoke makes the cluster refuse the edge and its token.
func (f *fixture) revoke(code string) {
	f.with(func(c *cluster) {
		c.refusal = code
		c.token = "second"
	})
	f.settle()
}

func TestIdentity(t *testing.T) {
	run(t, "a removed edge deletes its cache and ends", func(f *fixture) {
		f.pull(open, "v1", f.v1)
		f.revoke(edgewire.CodeRemoved)
		f.stop()
		f.equal("it has ended as refused", errors.Is(<-f.ended, ErrRefused), true)
		for _, name := range []string{identityFile, leaseFile, blobsFolder, manifestsFolder} {
			f.equal(name+" is gone", f.process.folder.lacks(name), true)
		}
	})
	run(t, "an unknown edge serves nothing until it has a new token, and keeps its cache in the same group", func(f *fixture) {
		f.pull(open, "v1", f.v1)
		f.revoke(edgewire.CodeUnknown)
		f.expectCalls(edgewire.PathEnroll, 2)
		f.get(manifestPath(open, "v1"), unavailable)
		f.cutOff()
		f.get(manifestPath(open, "v1"), unavailable)
		f.equal("it holds the blob", f.holds(f.v1), true)
		f.write(f.cfg.TokenFile, "second")
		f.interrupt(nil)
		f.settle()
		f.equal("it still holds the blob", f.holds(f.v1), true)
		f.pull(open, "v1", f.v1)
	})
	run(t, "under another name it goes on serving, and enrols once it can", func(f *fixture) {
		f.pull(open, "v1", f.v1)
		f.cfg.Name = "e2"
		f.cutOff()
		f.restart()
		f.pull(open, "v1", f.v1)
		f.interrupt(nil)
		f.settle()
		f.equal("its name", f.process.client.Self().Name, "e2")
		f.cutOff()
		f.restart()
		f.pull(open, "v1", f.v1)
	})
	run(t, "without a valid token it keeps its old name", func(f *fixture) {
		f.with(func(c *cluster) { c.token = "second" })
		f.cfg.Name = "e2"
		f.restart()
		f.settle()
		f.pull(open, "v1", f.v1)
		f.equal("its name", f.process.client.Self().Name, "e1")
		f.expectCalls(edgewire.PathEnroll, 2)
	})
	run(t, "credentials are renewed after a day, without a token", func(f *fixture) {
		for renewals := range 2 {
			f.stop()
			time.Sleep(13 * time.Hour)
			f.start()
			f.expectCalls(edgewire.PathRenew, renewals)
		}
		f.expectCalls(edgewire.PathEnroll, 1)
	})
}
