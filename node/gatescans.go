package node

import (
	"context"

	"github.com/atollregistry/atoll/metadata/gate"
)

func (p *parts) cannotScan() string { return "no advisories are loaded" }

func (p *parts) scanForGate(context.Context, string, string) (gate.Scan, error) {
	return gate.Scan{Unknown: p.cannotScan()}, nil
}
