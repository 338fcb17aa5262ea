package disk

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/atollregistry/atoll/blobstore/disk/disktest"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// rot flips a bit of a shard's first cell on the disk, beneath the file system: what is in memory stays as it was.
func (f *fileSystem) rot(t *testing.T, s *disktest.Shard) {
	t.Helper()
	image := filetest.ReadBytes(t, f.image)
	at := bytes.Index(image, s.Data[:512])
	if at < 0 {
		t.Fatal("the shard is not on the disk")
	}
	file, err := os.OpenFile(f.image, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = file.WriteAt([]byte{image[at] ^ 1}, int64(at))
	if err := errors.Join(err, file.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestVerifyReadsTheDisk: what rots on the disk is found while memory still has it sound, and clients go on being served from there.
func TestVerifyReadsTheDisk(t *testing.T) {
	f := newFileSystem(t, 32<<20)
	d := openTestDisk(t, testConfig(f.mount))
	for i, size := range []int{3 << 20, 5000} {
		s := disktest.NewShard(byte(i+1), 64<<10, size)
		if _, err := disktest.Write(d, s); err != nil {
			t.Fatal(err)
		}
		if err := s.Check(d, 0, s.Layout.Stripes()); err != nil {
			t.Fatal(err)
		}
		before := resident(t, d.path(s.ID()))
		read, err := d.Verify(s.ID(), func(int) error { return nil })
		if err != nil || read != int64(size) {
			t.Fatalf("a sound shard: %d bytes, %v", read, err)
		}
		f.rot(t, s)
		if _, err := d.Verify(s.ID(), func(int) error { return nil }); !errors.Is(err, layout.ErrChecksum) {
			t.Errorf("a shard of %d bytes has rotted on the disk: %v", size, err)
		}
		if err := s.Check(d, 0, s.Layout.Stripes()); err != nil {
			t.Errorf("clients are not served from memory: %v", err)
		}
		if after := resident(t, d.path(s.ID())); after < before {
			t.Errorf("of %d bytes in memory %d are left", before, after)
		}
	}
}
