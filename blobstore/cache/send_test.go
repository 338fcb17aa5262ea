package cache

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// slowSender takes so long for each piece.
type slowSender time.Duration

func (s slowSender) SendFile(file *io.LimitedReader) (sent int64, _ error) {
	time.Sleep(time.Duration(s))
	sent, file.N = file.N, 0
	return sent, nil
}

func TestPiecesFollowTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pace Pace
		for _, step := range []struct {
			name        string
			each        time.Duration
			bytes, last int64
		}{
			{"while buffers fill", 0, 4 << 20, sendBytes},
			{"fast", time.Millisecond, 64 << 20, maxSendBytes},
			{"slow again", 2 * promptSend, maxSendBytes + 1, sendBytes},
		} {
			var piece int64
			for left := step.bytes; left > 0; left -= piece {
				piece, _, _ = pace.SendSome(slowSender(step.each), nil, 1<<30)
			}
			if piece != step.last {
				t.Errorf("%s: a piece of %d bytes, not %d", step.name, piece, step.last)
			}
		}
	})
}
