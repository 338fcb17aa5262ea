package systemtest

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// startNameServer answers that every name is 127.0.0.1, or else calls fault while fails is set. It returns a program whose resolver asks it.
func startNameServer(t *testing.T, atoll string, fails *atomic.Bool, fault dns.HandlerFunc) (program string) {
	t.Helper()
	var socket net.PacketConn
	var err error
	for last := 1; socket == nil && last < 255; last++ { // resolv.conf has no place for a port.
		socket, err = net.ListenPacket("udp", fmt.Sprintf("127.53.0.%d:53", last))
	}
	must(t, err)
	t.Cleanup(func() { socket.Close() })
	answer := func(w dns.ResponseWriter, query *dns.Msg) {
		if fails.Load() {
			fault(w, query)
			return
		}
		reply := new(dns.Msg).SetReply(query)
		reply.Authoritative = true
		if asked := query.Question[0]; asked.Qtype == dns.TypeA {
			reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: asked.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(reply) // The node asks again.
	}
	go func() { _ = dns.ActivateAndServe(nil, socket, dns.HandlerFunc(answer)) }() // ends with the socket

	dir := t.TempDir()
	settings, program := filepath.Join(dir, "resolv.conf"), filepath.Join(dir, "atoll")
	must(t, os.WriteFile(settings, fmt.Appendln(nil, "nameserver", socket.LocalAddr().(*net.UDPAddr).IP), 0o600))
	script := fmt.Sprintf(`exec unshare --mount sh -c 'mount --bind %s /etc/resolv.conf && exec %s "$@"' - "$@"`, settings, atoll)
	must(t, os.WriteFile(program, []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	return program
}

// pipeLog passes a node's standard error through a pipe that holds only a few lines. It returns the reader's end.
func pipeLog(t *testing.T, n *releasedNode) *os.File {
	t.Helper()
	reader, writer, err := os.Pipe()
	must(t, err)
	t.Cleanup(func() {
		reader.Close()
		writer.Close()
	})
	_, err = unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, os.Getpagesize())
	must(t, err)
	n.stderr = writer
	go func() { _, _ = io.Copy(n.log, reader) }() // ends with the fault
	return reader
}

// Each fault meets a cluster that runs, one that stops, and one that starts.
func TestResolverAndLogKeepNoMemberDown(t *testing.T) {
	besideOthers(t)
	needtest.Root(t)
	for name, fault := range map[string]struct {
		lookup dns.HandlerFunc
		log    func(reader *os.File) error
	}{
		"missing": {func(w dns.ResponseWriter, query *dns.Msg) {
			_ = w.WriteMsg(new(dns.Msg).SetRcode(query, dns.RcodeNameError))
		}, (*os.File).Close},
		"silent": {func(dns.ResponseWriter, *dns.Msg) {}, func(reader *os.File) error { return reader.SetReadDeadline(time.Now()) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var fails atomic.Bool
			atoll := startNameServer(t, program(t, "atoll"), &fails, fault.lookup)
			c := planCluster(t, 3)
			named := func(n *releasedNode) []string {
				address := strings.Replace(n.cluster, "127.0.0.1", n.name+".example.test", 1)
				return []string{"--cluster-address=" + address, "--cluster-listen=" + address}
			}
			c.add(atoll, append(named(c.spare[0]), "--bootstrap")...)
			c.makeToken()
			c.add(atoll, named(c.spare[0])...)
			reader := pipeLog(t, c.spare[0])
			n3 := c.add(atoll, named(c.spare[0])...)
			c.waitWell()
			client := newRegistryClient(n3.registry, "ci", c.operate("robot", "create", "ci", "--push=app"))
			defer client.close()
			servesAndTells := func(tag string) {
				t.Helper()
				image := imageOf("", stripedBytes)
				must(t, client.pushImage("app", tag, image))
				c.settle("the status names both causes", func(all []*cluster.Status) error {
					must(t, client.pullImage("app", tag, image))
					if problems := fmt.Sprint(all[2].Problems); !strings.Contains(problems, "DNS resolver") || !strings.Contains(problems, " log") {
						return fmt.Errorf("it has %s", problems)
					}
					return nil
				})
				must(t, client.pushImage("app", tag, imageOf("", stripedBytes)))
			}

			fails.Store(true)
			must(t, fault.log(reader))
			servesAndTells("running")
			c.stop(c.nodes...)
			for _, n := range c.nodes {
				c.start(n, atoll, named(n)...)
			}
			c.waitReady(c.nodes...)
			servesAndTells("restarted")
		})
	}
}
