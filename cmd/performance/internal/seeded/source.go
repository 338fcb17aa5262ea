package seeded

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

var syllables = strings.Fields(`auth bill cache cart cert cloud conf core crypt curl data dev doc edge event feed file font form geo
	graph http image index json key link list load log mail map media meta net order pack parse pay pool proto proxy queue rate
	route scan search ship shop sign sql ssl stat stock store stream sync task term text time tool trace user util view web xml zip`)

// source makes up the values of one thing.
type source struct {
	*rand.Rand
	stream *rand.ChaCha8
}

// newSource returns the same sequence for the same kind and id.
func newSource(kind string, id any) source {
	stream := rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, kind, " ", id)))
	return source{Rand: rand.New(stream), stream: stream}
}

func (s source) pick(choices ...string) string { return choices[s.IntN(len(choices))] }

func (s source) word() string { return s.pick(syllables...) + s.pick(syllables...) }

func (s source) version() string { return fmt.Sprintf("%d.%d.%d", 1+s.IntN(8), s.IntN(40), s.IntN(20)) }

func (s source) bytes(count int) []byte {
	content := make([]byte, count)
	must(s.stream.Read(content))
	return content
}

func (s source) hex(digits int) string { return hex.EncodeToString(s.bytes(digits / 2)) }

// timeIn returns a moment of a year.
func (s source) timeIn(year int) time.Time {
	return time.Date(year, 1, 1, 0, 0, s.IntN(365*24*3600), s.IntN(1e9), time.UTC)
}
