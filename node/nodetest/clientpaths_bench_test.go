//go:build linux

package nodetest

import (
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/settings"
)

// BenchmarkProbesOfAnIdleCluster measures the processor time of 30 nodes with TLS and redirects, without probes and with them.
func BenchmarkProbesOfAnIdleCluster(b *testing.B) {
	var without float64
	b.Run("unchecked", func(b *testing.B) { without = idleLoad(b, true) })
	b.Run("probed", func(b *testing.B) { b.ReportMetric(idleLoad(b, false)-without, "%core/node-for-probes") })
}

// idleLoad returns the percentage of a core that each node uses.
func idleLoad(b *testing.B, unchecked bool) float64 {
	const nodes, round = 30, 8 * time.Second
	dir := b.TempDir()
	c := Start(b, nodes, func(cfg *settings.Config) {
		host, _, _ := net.SplitHostPort(cfg.Registry.Listen)
		files, err := identity.MakeRegistryCertificate(dir, []string{host})
		if err != nil {
			b.Fatal(err)
		}
		cfg.Registry.PlainHTTP = false
		cfg.Registry.TLS = settings.RegistryTLSConfig{Cert: files.Cert, Key: files.Key}
		cfg.Registry.URL = "https://" + cfg.Registry.Listen
		cfg.Registry.Unchecked = unchecked
	})
	if !unchecked {
		c.Members[0].awaitPage("/metrics", `atoll_redirects_served{name="n30"} 1`)
	}
	used := func() time.Duration {
		var usage syscall.Rusage
		c.must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	<-time.After(round) // The work of forming is not measured.
	before := used()
	for b.Loop() {
		<-time.After(round)
	}
	percent := 100 * (used() - before).Seconds() / b.Elapsed().Seconds() / nodes
	b.ReportMetric(percent, "%core/node")
	return percent
}
