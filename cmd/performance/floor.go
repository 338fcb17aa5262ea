package main

import (
	"context"
	"runtime"

	"github.com/atollregistry/atoll/cmd/performance/floor"
)

// floorBytes is how much each piece moves in a turn.
const floorBytes = 256 * mib

// floorFigure is a piece of the floor, or a sum of them.
type floorFigure struct {
	what, unit string
	value      float64
}

// measureFloor is a trial of the machine, without atoll.
func measureFloor(ctx context.Context, l *lab, _ *cluster) (findings []finding, _ error) {
	var figures []floorFigure
	turns := map[string][]float64{}
	for range l.options.turns {
		pieces, err := floor.Measure(ctx, l.folder, floorBytes)
		if err != nil {
			return nil, err
		}
		figures = floorFigures(pieces, float64(runtime.NumCPU()))
		for _, f := range figures {
			turns[f.what] = append(turns[f.what], f.value)
		}
	}
	for _, f := range figures {
		findings = append(findings, bounds{}.judge(f.what, f.unit, turns[f.what]))
	}
	return findings, nil
}

// floorFigures adds the pieces up for two data shards and one of parity, of which the asked node has one.
func floorFigures(p floor.Pieces, cores float64) []floorFigure {
	const (
		stored = 1.5
		// An image of the row: four blobs of four requests and two commands each, and a manifest.
		requests, commands        = 17, 9
		imageBytes                = 50 << 10
		imageClients, headClients = 8.0, 16.0
		nodes                     = 3
	)
	push := p.Hash.CPU + p.Encode.CPU + p.TLS.CPU + stored*(p.Checksum.CPU+p.Write.CPU)
	unseen := stored * max(0, p.BusyWrite.CPU-p.Write.CPU)
	pull := p.Read.CPU + p.Checksum.CPU + p.TLS.CPU/2
	// At best all clients share each round of Raft, and those of one node each question to the leader.
	const (
		rounds = commands / imageClients
		// Followers forward their commands, each round goes to both of them, and each HEAD of a blob needs a question.
		forwarded = (nodes - 1.0) / nodes
		calls     = commands*forwarded + (nodes-1)*rounds + 4*nodes/imageClients
	)
	// The gateway hashes the bytes, and each node for its state, which it writes. The rounds include the logs.
	bytes := imageBytes / 1e9 * ((1+forwarded+nodes-1)*p.TLS.CPU + (1+nodes)*p.Hash.CPU + nodes*p.Write.CPU)
	image := requests*p.Request.CPU + calls*p.Call.CPU + rounds*p.Round.CPU + bytes
	head := p.Request.CPU + p.Call.CPU*nodes/headClients
	return []floorFigure{
		{"SHA-256", "s/GB", p.Hash.CPU},
		{"CRC32C", "s/GB", p.Checksum.CPU},
		{"Reed-Solomon", "s/GB", p.Encode.CPU},
		{"a plain connection, both ends", "s/GB", p.Socket.CPU},
		{"a TLS connection, both ends", "s/GB", p.TLS.CPU},
		{"writing and syncing files", "s/GB", p.Write.CPU},
		{"the same, with what the kernel and a virtual machine's host take from other work", "s/GB", p.BusyWrite.CPU},
		{"the disk's speed at that", "GB/s", 1 / p.Write.Wall},
		{"reading cold files", "s/GB", p.Read.CPU},
		{"an empty request in plain HTTP, both ends", "ms", 1e3 * p.Request.CPU},
		{"a small call by TLS, both ends", "ms", 1e3 * p.Call.CPU},
		{"syncing three logs at once", "ms", 1e3 * p.Round.Wall},
		{"a push without the client's connection, at least", "s/GB", push},
		{"pushes, at most", "GB/s", min(cores/(push+p.TLS.CPU+unseen), 1/(stored*p.Write.Wall))},
		{"pushes by a bare program that does those pieces together, for a client without TLS", "GB/s", 1 / p.Push.Wall},
		{"its CPU time, less half a plain connection for its client", "s/GB", p.Push.CPU - p.Socket.CPU/2},
		{"a cold pull without the client's connection, at least", "s/GB", pull},
		{"cold pulls, at most", "GB/s", min(cores/(pull+p.TLS.CPU), 1/p.Read.Wall)},
		{"a small image with its client, before any record is made, at least", "ms", 1e3 * image},
		{"small images, at most", "a second", min(cores/image, 1/(rounds*p.Round.Wall))},
		{"HEADs by tag, at most", "a second", cores / head},
	}
}
