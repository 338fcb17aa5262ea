package link

import (
	"context"
	"fmt"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/traces"
)

// refusalWait is how long to wait for a node's reason after its link broke during a write.
const refusalWait = time.Second

// ShardWriter writes one shard to another node. It is for one goroutine. Cancelling the context that it was created
// with ends a hanging call. After an error only Abort may be called.
type ShardWriter struct {
	call *shardCall
	// answered is closed when answer or err is set, usually after Commit.
	answered chan struct{}
	answer   proto.ShardAnswer
	err      error
	over     bool
}

// Create begins a shard on a node and returns once the node has accepted it.
func (p *Links) Create(ctx context.Context, node string, header *proto.ShardHeader) (*ShardWriter, error) {
	return p.CreateWatched(ctx, node, header, &Progress{})
}

// CreateWatched is Create for a caller that watches the progress of the whole shard.
func (p *Links) CreateWatched(ctx context.Context, node string, header *proto.ShardHeader, progress *Progress) (*ShardWriter, error) {
	span := traces.Call(ctx, spanWrite, node)
	call, err := p.call(ctx, node, &proto.ShardCall{Write: header, Traceparent: span.Parent()}, progress)
	if err != nil {
		span.End(err)
		return nil, err
	}
	w := &ShardWriter{call: call, answered: make(chan struct{})}
	go w.await(span) // ends with the answer or the link
	return w, nil
}

// await receives the answer, which comes early if the node refuses the shard.
func (w *ShardWriter) await(span traces.Span) {
	defer close(w.answered)
	_, bulk, err := w.call.link.receive(&w.answer, maxHeadBytes)
	switch {
	case err == nil && bulk > 0:
		w.err = w.call.fault(fmt.Errorf("%w: %d unexpected bytes", errLink, bulk))
	case err != nil:
		w.err = w.call.fault(err)
	case w.answer.GetCode() != 0:
		w.err = answerError(&w.answer)
	}
	span.End(w.err)
}

// Promised returns how large the node lets the shard become; 0 for no bound.
func (w *ShardWriter) Promised() uint64 { return w.call.answer.GetPromisedBytes() }

// Write appends bytes of the shard's cells. The caller may reuse them afterwards.
func (w *ShardWriter) Write(pieces ...[]byte) error { return w.send(nil, pieces...) }

// Beat sends a sign of life. It fails if the shard can't become durable any more.
func (w *ShardWriter) Beat() error { return w.send(nil) }

// send sends a message, unless the node has already refused the shard.
func (w *ShardWriter) send(head pb.Message, bulk ...[]byte) error {
	select {
	case <-w.answered:
		return w.refusal()
	default:
	}
	err := w.call.link.send(head, bulk...)
	if err == nil {
		return nil
	}
	select {
	case <-w.answered:
		if w.err != nil {
			return w.err
		}
	case <-time.After(refusalWait):
	}
	return w.call.fault(err)
}

// refusal returns why the node answered early.
func (w *ShardWriter) refusal() error {
	if w.err != nil {
		return w.err
	}
	return w.call.fault(fmt.Errorf("%w: answer before the shard was complete", errLink))
}

// Commit makes the shard durable.
func (w *ShardWriter) Commit(trailer *proto.ShardTrailer) error {
	if err := w.send(trailer); err != nil {
		return err
	}
	<-w.answered
	if w.err != nil {
		return w.err
	}
	w.over = true
	w.call.end()
	return nil
}

// Abort drops the shard. After Commit it does nothing.
func (w *ShardWriter) Abort() {
	if !w.over {
		w.call.abort()
		<-w.answered
	}
}
