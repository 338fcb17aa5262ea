package simtest

import (
	"io"
	"time"
)

// Large layers stand for those of gigabytes: they span several extents, and their clients are so slow that they take minutes.

const (
	largeLayerBytes = 6 << 20
	maxLargeLayers  = 2
	// scaledBytesPerSecond is to a large layer what a gigabit is to 3 GB.
	scaledBytesPerSecond = 256 << 10
	// slowRequestTimeout is longer than any slow transfer.
	slowRequestTimeout = 4 * time.Minute
)

var largeKinds = []kind{
	{name: "push a large layer", weight: 1, take: (*step).pushLarge},
	{name: "pull a large layer", weight: 1, take: (*step).pullLarge},
}

// slowly returns a client that moves a large layer in about a minute.
func (s *step) slowly(c registryClient) registryClient {
	c.bytesPerSecond = scaledBytesPerSecond / s.dice.oneOf(2, 4)
	return c
}

func (s *step) pushLarge() {
	if len(s.large) == maxLargeLayers {
		return
	}
	c := s.slowly(s.builder(s.dice.oneOf(repositories...)))
	pushed := s.newImage(s.newLayer(s.dice, largeLayerBytes))
	s.large = append(s.large, key{ofImage, c.repository, pushed.digest})
	s.spawn(func() { s.pushBuild(c, pushed, 0) })
}

func (s *step) pullLarge() {
	wanted := s.dice.oneOf(s.large...)
	if wanted.name == "" {
		return
	}
	c := s.slowly(s.clientOf(s.node(s.primary), wanted.scope, s.admin))
	s.spawn(func() {
		result, _ := s.viewOf(c.at.site).pull(c, wanted.name) // The closing checks judge failures that may pass.
		s.tell("%s %s at %s: %s", wanted.scope, short(wanted.name), c.at.name, result)
	})
}

// pacedBody is the body of a slow client's request or answer.
type pacedBody struct {
	io.ReadCloser
	bytesPerSecond int
}

func (b pacedBody) Read(into []byte) (int, error) {
	count, err := b.ReadCloser.Read(into[:min(len(into), b.bytesPerSecond)])
	time.Sleep(time.Duration(count) * time.Second / time.Duration(b.bytesPerSecond))
	return count, err
}
