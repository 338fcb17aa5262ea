package swarm

import (
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// firstParts returns what an honest sender answers for the first frame of a blob, one element for each part.
func (r *rig) firstParts(g edgewire.Grant) (messages [][]byte) {
	frame := r.stream(g)[1:][:blobOf(g).frameSize(0)]
	parts, _ := cutFrame(frame, countParts(len(frame)))
	for _, p := range slices.Backward(parts) {
		messages = append(messages, slices.Concat(encodeParts([]part{p})...))
	}
	return messages
}

func TestTheNextSenderCompletesAFrame(t *testing.T) {
	const sent = 3
	cluster := func(*rig, edgewire.Grant) {}
	neighbour := func(r *rig, g edgewire.Grant) {
		r.must(r.pull(r.edge(roomy), g))
		synctest.Wait()
	}
	withoutParts := func(r *rig, g edgewire.Grant) {
		r.pretend(g, func(w http.ResponseWriter, _ *http.Request) { w.Write(r.stream(g)) })
	}
	intact := func(message []byte) []byte { return message }
	for name, c := range map[string]struct {
		addNext func(*rig, edgewire.Grant)
		// The first sender breaks off after sent parts, of which change gets the last. The repeated bytes arrive twice.
		change   func(message []byte) []byte
		repeated uint64
	}{
		"the cluster":          {cluster, intact, 0},
		"a neighbour":          {neighbour, intact, 0},
		"whole frames only":    {withoutParts, intact, sent * partBytes},
		"within a part":        {neighbour, func(message []byte) []byte { return message[:len(message)-1] }, partBytes - 1},
		"after a wrong mark":   {neighbour, func(message []byte) []byte { message[0] = 0xff; return message }, 0},
		"after a frame's mark": {neighbour, func(message []byte) []byte { message[0] = markFrame; return message }, 0},
		"after wrong bytes":    {neighbour, func(message []byte) []byte { message[len(message)-1]++; return message }, partBytes},
	} {
		nettest.Subtest(t, name, func(t *testing.T) {
			r := newRig(t)
			g := r.blob(mib)
			c.addNext(r, g)
			messages := r.firstParts(g)[:sent]
			messages[sent-1] = c.change(messages[sent-1])
			r.pretend(g, func(w http.ResponseWriter, _ *http.Request) { w.Write(slices.Concat(messages...)) })
			s := r.edge(roomy)
			r.must(r.pull(s, g))
			if got := s.received.Load() - blobOf(g).framedSize(); got != c.repeated {
				t.Errorf("%d bytes have arrived twice, want %d", got, c.repeated)
			}
			if got := s.replaced.Load(); got != 1 {
				t.Errorf("the edge blames %d neighbours, want only the first", got)
			}
		})
	}
}

func TestAnEdgePassesOnOnlyVerifiedParts(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		const right = 3
		r := newRig(t)
		first, second, g := r.edge(roomy), r.edge(roomy), r.blob(mib)
		messages := r.firstParts(g)
		wrong := messages[right]
		wrong[len(wrong)-1]++
		goOn := make(chan struct{})
		r.pretend(g, func(w http.ResponseWriter, _ *http.Request) {
			_ = send(w, append(messages[:right:right], wrong[:len(wrong)-1])...)
			<-goOn
			w.Write(wrong[len(wrong)-1:])
		})
		pulled := make(chan error)
		for _, s := range []*Store{first, second} {
			go func() { pulled <- r.pull(s, g) }()
			synctest.Wait()
		}
		if got := second.received.Load(); got != right*partBytes {
			t.Errorf("the second edge has %d bytes, want the %d verified parts", got, right)
		}
		close(goOn)
		r.must(<-pulled)
		r.must(<-pulled)
		if got := second.Stats(); got.WrongPieces > 0 || got.FromNeighbours != g.Size || first.Stats().WrongPieces != 1 {
			t.Errorf("the first edge says %+v, and the second %+v", first.Stats(), got)
		}
	})
}

// A frame takes 2 s on this link, so waiting for one of each layer would break the promise.
func TestWrongBytesCostEachLayerOnePart(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		const rate = frameBytes / 2
		r := &rollOut{rig: newRig(t)}
		for range layersAtOnce {
			g := r.blob(mib)
			r.layers = append(r.layers, g)
			messages := r.firstParts(g)
			for _, message := range messages {
				message[len(message)/2]++
			}
			r.pretend(g, func(w http.ResponseWriter, _ *http.Request) { w.Write(slices.Concat(messages...)) })
		}
		s := r.edge(roomy)
		r.edges = []*Store{s}
		r.links.limit(s.cfg.Address, 0, rate)
		delay := r.run() - layersAtOnce*mib*time.Second/rate
		if got := s.wrong.Load(); got != layersAtOnce || delay > promisedDelay {
			t.Errorf("%d layers had %d wrong parts, which cost %s", layersAtOnce, got, delay)
		}
	})
}
