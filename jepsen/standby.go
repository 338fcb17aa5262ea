package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/internal/standby"
	"github.com/atollregistry/atoll/jepsen/mutant"
)

// standbyFlags are the flags that the command standby heeds.
var standbyFlags = []string{"time", "seed", "out", "program", "keep"}

// twoSites does one run with a primary and its standby.
func twoSites(ctx context.Context, o *options) (code int, err error) {
	if o.loopback {
		return exitUnknown, errors.New("standby needs network namespaces: run it as root")
	}
	program, err := tunedProgram(ctx, o)
	if err != nil {
		return exitUnknown, err
	}
	r, err := openRun(o, fmt.Sprint("standby-", o.seed), program)
	if err != nil {
		return exitUnknown, err
	}
	defer func() { err = errors.Join(err, r.log.Close(), r.unlock()) }()
	r.say("a primary and its standby, seed %d, %s, in %s", o.seed, o.time, r.dir)
	place, err := newLab(o)
	if err != nil {
		return exitUnknown, err
	}
	common := cluster.Config{Program: program, Dir: r.dir, Settings: settings, Host: place.host, Client: place.client, Log: r.say}
	anomalies, err := standby.Run(ctx, standby.Config{Cluster: common, Network: place.network, Subnet: labSubnet, Seed: o.seed, Time: o.time})
	err = errors.Join(err, ctx.Err(), place.close())
	if ctx.Err() != nil || err != nil && len(anomalies) == 0 {
		return exitUnknown, err
	}
	for _, anomaly := range anomalies {
		r.say("%s", anomaly)
	}
	r.say("%d anomalies", len(anomalies))
	if len(anomalies) > 0 {
		return exitInvalid, err
	}
	if o.keep {
		return exitValid, nil
	}
	return exitValid, errors.Join(os.RemoveAll(filepath.Join(r.dir, "primary", "disks")), os.RemoveAll(filepath.Join(r.dir, "standby", "disks")))
}

// tunedProgram builds the tree with short intervals, unless a program is given.
func tunedProgram(ctx context.Context, o *options) (string, error) {
	if o.program != "" {
		return o.program, nil
	}
	p, err := newPrograms(ctx, o)
	if err != nil {
		return "", err
	}
	path := filepath.Join(p.dir, "atoll-tuned")
	return path, mutant.Build(ctx, p.root, path, mutant.Tuning())
}
