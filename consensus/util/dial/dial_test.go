package dial

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// among returns a dialer for a name with some addresses. 10.0.0.1 answers, 10.0.0.2 refuses, 10.0.0.3 is slow, and others are silent.
func among(addresses string) racer {
	standIns.Purge()
	lookUp := func(context.Context, string, string) (ips []netip.Addr, _ error) {
		for text := range strings.FieldsSeq(addresses) {
			ips = append(ips, netip.MustParseAddr(text))
		}
		return ips, nil
	}
	connect := func(ctx context.Context, _, address string) (net.Conn, error) {
		switch address {
		case "10.0.0.1:443":
		case "10.0.0.2:443":
			return nil, syscall.ECONNREFUSED
		case "10.0.0.3:443":
			<-time.After(time.Second)
		default:
			<-ctx.Done()
			return nil, ctx.Err()
		}
		near, far := net.Pipe()
		go func() { _, _ = io.ReadAll(far) }() // The bubble fails if a connection stays open.
		return near, nil
	}
	return racer{5 * time.Second, lookUp, connect}
}

func (r racer) expect(t *testing.T, wait time.Duration, want error) {
	t.Helper()
	began := time.Now()
	conn, err := r.dial(t.Context(), "tcp", "registry.example.net:443")
	if err == nil {
		conn.Close()
	}
	if took := time.Since(began); took != wait || !errors.Is(err, want) {
		t.Errorf("got %v after %s, want %v after %s", err, took, want, wait)
	}
}

func TestTheNextAddressIsTried(t *testing.T) {
	for addresses, want := range map[string]struct {
		first, second time.Duration
		err           error
	}{
		"10.0.0.1 10.0.0.9":          {},
		"10.0.0.2 10.0.0.1":          {},
		"10.0.0.8 10.0.0.9 10.0.0.1": {first: 2 * headStart},
		"fd00::8 fd00::9 10.0.0.1":   {first: headStart},
		"10.0.0.3 10.0.0.1":          {first: headStart},
		"10.0.0.3 10.0.0.9":          {first: time.Second, second: time.Second},
		"10.0.0.2":                   {err: syscall.ECONNREFUSED},
		"10.0.0.8 10.0.0.9":          {5 * time.Second, 5 * time.Second, context.DeadlineExceeded},
	} {
		t.Run(addresses, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := among(addresses)
				for range 2 {
					r.expect(t, want.first, want.err)
					r.expect(t, want.second, want.err)
					<-time.After(rememberFor)
				}
			})
		})
	}
}
