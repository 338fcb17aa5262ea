package floor

import (
	"bufio"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/klauspost/reedsolomon"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	cellBytes = blockBytes / 2
	// blobBlocks make a blob of 64 MiB, and pushRounds is how often each stream pushes its bytes.
	blobBlocks, pushRounds = 128, 4
	// clientBytes is the client's buffer, as in atoll cluster bench: it writes each chunk at once.
	clientBytes = 64 << 10
	// behindCells is after how many cells of a file the kernel is told to write them.
	behindCells = 32
)

// push does the pieces of a push together, in one process and without any records: a client sends blobs by HTTP in chunks; they are
// hashed and coded; one shard goes to a file, and two by TLS to other files.
func (b *bench) push() (Cost, error) {
	config := serverTLS()
	blocks := min(b.blocks, blobBlocks)
	blobs := pushRounds * b.blocks / blocks
	return timed(float64(streams*blobs*blocks)*blockBytes/1e9, streams, func(int) error {
		failed := make(chan error, 1)
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			failed <- b.store(r.Body, blocks, config)
		}))
		server.Listener = aheadListener{server.Listener}
		server.Start()
		defer server.Close()
		server.Client().Transport.(*http.Transport).WriteBufferSize = clientBytes
		for range blobs {
			request, err := http.NewRequestWithContext(b.ctx, http.MethodPatch, server.URL, io.LimitReader(&endless{block: b.block}, int64(blocks)*blockBytes))
			if err != nil {
				return err
			}
			response, err := server.Client().Do(request)
			if err != nil {
				return err
			}
			if err := errors.Join(response.Body.Close(), <-failed); err != nil {
				return err
			}
		}
		return nil
	})
}

// endless repeats a block.
type endless struct {
	block []byte
	at    int
}

// Read implements io.Reader.
func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.block[e.at:])
	e.at = (e.at + n) % len(e.block)
	return n, nil
}

// store makes the three shards of a blob durable.
func (b *bench) store(body io.Reader, blocks int, config *tls.Config) (err error) {
	var holders errgroup.Group
	defer func() { err = errors.Join(err, holders.Wait()) }()
	var links [2]*tls.Conn
	for i := range links {
		near, far, err := connect()
		if err != nil {
			return err
		}
		//nolint:gosec // The other end is this process.
		links[i] = tls.Client(joiningConn{near, bufio.NewWriterSize(near, joinBytes)}, &tls.Config{InsecureSkipVerify: true, DynamicRecordSizingDisabled: true})
		defer near.Close()
		holders.Go(func() error {
			defer far.Close()
			link, cell := tls.Server(readAhead(far), config), make([]byte, cellBytes)
			return b.writeShard(blocks, func() ([]byte, error) { _, err := io.ReadFull(link, cell); return cell, err })
		})
	}
	code, err := reedsolomon.New(2, 1, reedsolomon.WithMaxGoroutines(1))
	if err != nil {
		return err
	}
	hash, stripe, sent := sha256.New(), make([]byte, blockBytes), 0
	cells := [][]byte{stripe[:cellBytes], stripe[cellBytes:], make([]byte, cellBytes)}
	return b.writeShard(blocks, func() ([]byte, error) {
		_, err := io.ReadFull(body, stripe)
		hash.Write(stripe)
		err = errors.Join(err, code.Encode(cells))
		sent++
		for i, link := range links {
			_, linkErr := link.Write(cells[i])
			if err = errors.Join(err, linkErr); sent == blocks {
				err = errors.Join(err, link.CloseWrite())
			}
		}
		return cells[2], err
	})
}

// writeShard writes so many cells to a new file with their checksums, syncs it, and frees its pages for the next one.
func (b *bench) writeShard(cells int, next func() ([]byte, error)) error {
	file, err := os.CreateTemp(b.folder, "shard-")
	if err != nil {
		return err
	}
	defer file.Close()
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	for i := 1; i <= cells; i++ {
		cell, err := next()
		if err == nil {
			_, err = io.MultiWriter(sum, file).Write(cell)
		}
		if err != nil {
			return err
		}
		if i%behindCells == 0 {
			_ = unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // Without it the sync takes longer.
		}
	}
	return errors.Join(file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
}

// connect returns both ends of a connection on loopback.
func connect() (near, far net.Conn, err error) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = listener.Close() }() // Its connections stay.
	if near, err = net.DialTCP("tcp", nil, listener.Addr().(*net.TCPAddr)); err != nil {
		return nil, nil, err
	}
	if far, err = listener.Accept(); err != nil {
		return nil, nil, errors.Join(err, near.Close())
	}
	return near, far, nil
}

// aheadListener has connections that read ahead.
type aheadListener struct{ net.Listener }

// Accept implements net.Listener.
func (l aheadListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return readAhead(conn), nil
}

func readAhead(conn net.Conn) net.Conn { return aheadConn{conn, bufio.NewReaderSize(conn, cellBytes)} }

// aheadConn reads many chunks or TLS records at once.
type aheadConn struct {
	net.Conn
	ahead *bufio.Reader
}

// Read implements net.Conn.
func (c aheadConn) Read(p []byte) (int, error) { return c.ahead.Read(p) }
