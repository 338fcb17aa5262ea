package webtest

import (
	"fmt"
	"os"
	"testing"

	"github.com/atollregistry/atoll/node"
)

// TestMain lets the node start the test binary to read a layer.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != readLayerCommand {
		os.Exit(m.Run())
	}
	if err := node.ReadLayer(os.Args[2:], os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
