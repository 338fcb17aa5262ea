package main

import "testing"

func TestRollOutWithEdges(t *testing.T) {
	faulty := measuredFleet
	faulty.dying, faulty.slow = 5, 1
	for seed := range uint64(20) {
		for f, most := range map[fleet]float64{measuredFleet: 1.05, faulty: 1.5} {
			r := f.roll(randomOf(seed, f.hosts))
			ratio, copies, perRack := r.now*f.link/f.bytes, r.fromCluster/f.bytes, r.intoRacks/f.bytes/float64(f.hosts/f.rack)
			if ratio < 1 || ratio > most || copies < 0.99 || copies > 2 || perRack > 2 {
				t.Errorf("seed %d, %+v: %.2f times one pull, %.2f copies from the cluster, and %.2f into a rack", seed, f, ratio, copies, perRack)
			}
		}
	}
}
