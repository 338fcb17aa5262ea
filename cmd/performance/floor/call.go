package floor

import (
	"crypto/tls"
	"errors"
	"io"
	"net/http/httptest"

	"golang.org/x/sync/errgroup"
)

// callBytes is the size of a call and of its answer.
const callBytes = 64

// call has each stream send a few bytes by TLS and wait until they are back.
func (b *bench) call() (Cost, error) {
	config := serverTLS()
	return timed(float64(streams*b.blocks*requestsPerBlock), streams, func(int) (err error) {
		near, far, err := connect()
		if err != nil {
			return err
		}
		var echo errgroup.Group
		echo.Go(func() error {
			defer far.Close()
			server := tls.Server(far, config)
			_, err := io.Copy(server, server)
			return err
		})
		//nolint:gosec // The other end is this process.
		client, message := tls.Client(near, &tls.Config{InsecureSkipVerify: true}), make([]byte, callBytes)
		defer func() { err = errors.Join(err, client.Close(), echo.Wait()) }()
		return b.repeat(func(int) error {
			for range requestsPerBlock {
				if _, err := client.Write(message); err != nil {
					return err
				}
				if _, err := io.ReadFull(client, message); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// serverTLS has a certificate that nobody trusts.
func serverTLS() *tls.Config {
	certified := httptest.NewTLSServer(nil)
	certified.Close()
	return certified.TLS
}
