package upstream

import (
	"context"
	"errors"
	"io"

	"github.com/atollregistry/atoll/proto"
)

// relay reads a blob from the node that fetches it. If that node fails, it goes on at the same byte with the next one, and in the
// end with this one, so that no client notices.
type relay struct {
	ctx  context.Context
	u    *Upstreams
	name blobName
	// peers are yet to be tried.
	peers        []proto.UpstreamsClient
	size, offset uint64
	// One of stream and own is read. piece is the rest of the stream's last answer.
	stream proto.Upstreams_FetchClient
	piece  []byte
	own    *spoolReader
}

func (u *Upstreams) openRelay(ctx context.Context, name blobName) (supply, error) {
	r := &relay{ctx: ctx, u: u, name: name, peers: u.fetchersBefore(name)}
	if err := r.turnToNext(); err != nil {
		return supply{}, err
	}
	// A node that has failed has not vouched for its part.
	return supply{size: r.size, ReadCloser: verify(r, name.digest, r.size, func(_ uint64, err error) error {
		if errors.Is(err, errDigest) {
			return fail(0, err.Error())
		}
		return err
	})}, nil
}

func (r *relay) turnToNext() (err error) {
	for len(r.peers) > 0 {
		r.stream, err = r.peers[0].Fetch(r.ctx, &proto.UpstreamFetch{Repository: r.name.repository, Digest: r.name.digest, Offset: r.offset})
		if r.peers = r.peers[1:]; err != nil {
			continue
		}
		if first, err := r.receive(); err == nil || failureIn(err) != nil {
			r.size = first.GetSize()
			return err
		}
	}
	r.own, r.size, err = r.u.readDirect(r.ctx, r.name, r.offset)
	return err
}

func (r *relay) receive() (*proto.UpstreamAnswer, error) {
	answer, err := r.stream.Recv()
	if answer.GetFailure() != nil {
		return nil, failure{answer.GetFailure()}
	}
	return answer, err
}

func (r *relay) Read(p []byte) (int, error) {
	for r.own == nil && len(r.piece) == 0 {
		answer, err := r.receive()
		if err != nil && !errors.Is(err, io.EOF) && failureIn(err) == nil {
			r.u.Log.Info().Err(err).Str("digest", r.name.digest).Msg("the node that fetched a blob has failed; the next takes over")
			err = r.turnToNext()
		}
		if err != nil {
			return 0, err
		}
		r.piece = answer.GetContent()
	}
	if r.own != nil {
		return r.own.Read(p)
	}
	n := copy(p, r.piece)
	r.piece, r.offset = r.piece[n:], r.offset+uint64(n)
	return n, nil
}

// Close leaves the stream to its context.
func (r *relay) Close() error {
	if r.own == nil {
		return nil
	}
	return r.own.Close()
}

// readDirect opens the rest of a blob that this node fetches, and returns the size of the whole.
func (u *Upstreams) readDirect(ctx context.Context, name blobName, offset uint64) (*spoolReader, uint64, error) {
	t, err := u.join(ctx, transferKey{name, direct})
	if err != nil {
		return nil, 0, err
	}
	defer t.release()
	body, err := t.read(ctx, offset, t.size-min(offset, t.size))
	return body, t.size, err
}
