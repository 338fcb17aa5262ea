package cache

import (
	"io"
	"os"
	"time"
)

const (
	// sendBytes is how much of a file goes to a connection at once, so that its deadline moves often enough for slow
	// clients. Fast ones get up to maxSendBytes, which wakes both ends less often.
	sendBytes, maxSendBytes = 256 << 10, 2 << 20
	// A client gets one in promptShare of the bytes that it has taken without a piece that was slower than promptSend. So what
	// buffers have swallowed does not make a slow client pass for a fast one.
	promptShare = 8
	promptSend  = time.Second
)

// Sender takes bytes from a file without copying them through the process. It returns how many it took even if it
// fails.
type Sender interface {
	SendFile(file *io.LimitedReader) (int64, error)
}

// Pace is how fast one client takes a file. The zero value is for one that may be slow.
type Pace struct{ prompt uint64 }

// SendSome is Pace.SendSome for a client that may be slow.
func SendSome(to Sender, file *os.File, most uint64) (sent int64, damage, err error) {
	return new(Pace).SendSome(to, file, most)
}

// SendSome passes the next bytes of a file to a Sender: at most as many as most, and as can go out before the
// connection's deadline has to move. damage is set if the file gave fewer bytes than it should, and err if the Sender
// failed to send them.
func (p *Pace) SendSome(to Sender, file *os.File, most uint64) (sent int64, damage, err error) {
	piece := max(sendBytes, p.prompt/promptShare/sendBytes*sendBytes)
	part, began := &io.LimitedReader{R: file, N: int64(min(most, piece, maxSendBytes))}, time.Now()
	sent, err = to.SendFile(part)
	if p.prompt += uint64(sent); time.Since(began) > promptSend {
		p.prompt = 0
	}
	switch {
	case err == nil && part.N > 0:
		return sent, io.ErrUnexpectedEOF, nil // The file is too short.
	case err != nil && IsReadError(err):
		return sent, err, nil
	}
	return sent, nil, err
}
