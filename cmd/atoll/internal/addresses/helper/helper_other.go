//go:build !linux

package helper

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/linux"
)

// Run says why it does not work here.
func Run(context.Context, string, []netip.Prefix, zerolog.Logger) error {
	return fmt.Errorf("%w: run the helper on the machine of a node", linux.ErrNeeded)
}
