// Package logtest makes the writes to a Raft log hang or fail.
package logtest

import (
	"errors"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Disk is logstore.Disk, whose own tests could not use this package if it imported that one.
type Disk interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

// Faulty is a Disk whose writes wait for Hang to be closed while that is set, and fail while Err is set.
type Faulty struct {
	Disk
	Err  atomic.Pointer[error]
	Hang atomic.Pointer[chan struct{}]
	// Hanging counts the writes that have met Hang.
	Hanging atomic.Int32
}

func (f *Faulty) fault() error {
	if hang := f.Hang.Load(); hang != nil {
		f.Hanging.Add(1)
		<-*hang
	}
	if err := f.Err.Load(); err != nil {
		return *err
	}
	return nil
}

// StoreLogs implements raft.LogStore.
func (f *Faulty) StoreLogs(logs []*raft.Log) error {
	return errors.Join(f.fault(), f.Disk.StoreLogs(logs))
}

// DeleteRange implements raft.LogStore.
func (f *Faulty) DeleteRange(from, to uint64) error {
	return errors.Join(f.fault(), f.Disk.DeleteRange(from, to))
}

// Set implements raft.StableStore.
func (f *Faulty) Set(key, value []byte) error {
	return errors.Join(f.fault(), f.Disk.Set(key, value))
}
