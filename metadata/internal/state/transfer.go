package state

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/atollregistry/atoll/proto"
)

// A state is sent as the slices of a walk, each preceded by its length. The one with a position is the last.

// maxSliceBytes bounds a slice that is received.
const maxSliceBytes = 2 * maxBacklogBytes

// Send writes the whole state as it is when the call ends.
func (d *DB) Send(ctx context.Context, to io.Writer) error {
	return d.eachSlice(ctx, func(slice *proto.StateSlice) error {
		_, err := protodelim.MarshalTo(to, slice)
		return err
	})
}

func (d *DB) eachSlice(ctx context.Context, take func(*proto.StateSlice) error) error {
	w := d.beginWalk()
	defer w.end()
	return w.run(ctx, take)
}

// Receive builds a copy from the output of Send, beside d. The caller must discard it.
func (d *DB) Receive(from io.Reader, options CopyOptions) (*Copy, error) {
	return d.buildCopy(options, func(c *Copy) error { return readSlices(bufio.NewReader(from), c.add) })
}

// CopyFrom builds a copy of original beside d. The caller must discard it.
func (d *DB) CopyFrom(ctx context.Context, original *DB, options CopyOptions) (*Copy, error) {
	return d.buildCopy(options, func(c *Copy) error { return original.eachSlice(ctx, c.add) })
}

func (d *DB) buildCopy(options CopyOptions, fill func(*Copy) error) (*Copy, error) {
	c, err := d.newCopy(options)
	if err != nil {
		return nil, err
	}
	if err := fill(c); err != nil {
		c.Discard()
		return nil, err
	}
	return c, nil
}

func readSlices(from *bufio.Reader, take func(*proto.StateSlice) error) error {
	decoder := protodelim.UnmarshalOptions{MaxSize: maxSliceBytes}
	for {
		slice := &proto.StateSlice{}
		if err := decoder.UnmarshalFrom(from, slice); err != nil {
			return fmt.Errorf("it is cut short; the sender's log says why: %w", err)
		}
		if err := take(slice); err != nil || len(slice.GetPosition()) > 0 {
			return err
		}
	}
}

// Install makes a complete copy the state, and calls installed before anybody can read it. An error of installed is final.
func (d *DB) Install(c *Copy, installed func(Writer) error) error {
	return d.replaceDatabase(func() error {
		if err := d.adopt(c); err != nil {
			return err
		}
		d.backlogs.fail(errStateReplaced)
		return installed(d.writer())
	})
}
