package auditexport

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/outside"
)

const (
	// priority is the facility "log audit" with the severity "informational".
	priority = 13<<3 | 6
	// refusalWait is how long a new connection stays unused. In TLS 1.3, a server refuses a client's certificate only after the
	// client has finished its handshake, and whatever was sent until then would be lost.
	refusalWait = time.Second
	// longestSilence ends an idle connection whose server has vanished. askKernelEvery is how often a sender looks for acknowledgements.
	longestSilence, askKernelEvery = 30 * time.Second, 10 * time.Millisecond
)

// Syslog is a server that takes messages of RFC 5424 by TLS, as in RFC 5425. That protocol acknowledges nothing,
// so a record has arrived when TCP has acknowledged its bytes.
type Syslog struct {
	Address, Node string
	// TLS is called for each connection, so that renewed files count.
	TLS     func() (*tls.Config, error)
	Network dial.Network

	conn *tls.Conn
	// ended tells why the server has ended conn.
	ended chan error
}

// Connect implements Receiver.
func (s *Syslog) Connect(ctx context.Context) error {
	if s.conn != nil && len(s.ended) == 0 {
		return nil
	}
	s.Close()
	config, err := s.TLS()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, outside.Patience)
	defer cancel()
	tcp, err := s.Network.Within(outside.Patience)(ctx, "tcp", s.Address)
	if err != nil {
		return err
	}
	dial.BoundSilence(tcp, longestSilence)
	conn, ended := tls.Client(tcp, config), make(chan error, 1)
	if err := conn.HandshakeContext(ctx); err != nil {
		tcp.Close()
		return fmt.Errorf("TLS with %s: %w", s.Address, err)
	}
	go func() { // It ends with the connection.
		_, err := io.Copy(io.Discard, conn)
		ended <- cmp.Or(err, io.EOF)
	}()
	select {
	case err := <-ended:
		tcp.Close()
		return fmt.Errorf("%s hangs up, and may want another audit.syslog-cert: %w", s.Address, err)
	case <-time.After(refusalWait):
		s.conn, s.ended = conn, ended
		return nil
	}
}

// Send implements Receiver. If it fails, some of the records may have arrived.
func (s *Syslog) Send(ctx context.Context, records []string) (arrived int, err error) {
	for _, record := range records {
		if err = s.write(record); err != nil {
			break
		}
	}
	if err == nil {
		err = s.awaitAcknowledgement(ctx)
	}
	if err != nil {
		s.conn.NetConn().Close() // Closing TLS first would wait for the server once more.
		s.conn = nil
		return 0, err
	}
	return len(records), nil
}

func (s *Syslog) write(record string) error {
	now := time.Now().UTC()
	message := fmt.Sprintf("<%d>1 %s %s atoll - audit - %s", priority, now.Format("2006-01-02T15:04:05.000Z"), s.Node, record)
	_ = s.conn.SetWriteDeadline(now.Add(outside.Patience)) // If it fails, so does the write.
	_, err := fmt.Fprintf(s.conn, "%d %s", len(message), message)
	return err
}

func (s *Syslog) awaitAcknowledgement(ctx context.Context) error {
	before, movedAt := 0, time.Now()
	for {
		missing, isOpen := dial.Unacknowledged(s.conn.NetConn())
		switch {
		case isOpen && missing == 0:
			return nil
		case missing != before:
			before, movedAt = missing, time.Now()
		case time.Since(movedAt) > outside.Patience:
			return fmt.Errorf("%s has acknowledged nothing for %s", s.Address, outside.Patience)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-s.ended:
			return fmt.Errorf("%s has hung up: %w", s.Address, err)
		case <-time.After(askKernelEvery):
		}
	}
}

// Close implements Receiver.
func (s *Syslog) Close() {
	if s.conn != nil {
		s.conn.Close()
		s.conn = nil
	}
}

// Journal is that of systemd.
type Journal struct{ socket outside.Resource }

// Connect implements Receiver.
func (*Journal) Connect(context.Context) error {
	if !journal.Enabled() {
		return errors.New("no journald runs on this machine")
	}
	return nil
}

// Send implements Receiver.
func (j *Journal) Send(_ context.Context, records []string) (arrived int, err error) {
	for i, record := range records {
		err := j.socket.Do(func() error {
			return journal.Send(record, journal.PriInfo, map[string]string{"SYSLOG_IDENTIFIER": "atoll-audit"})
		})
		if err != nil {
			return i, err
		}
	}
	return len(records), nil
}

// Close implements Receiver.
func (*Journal) Close() {}
