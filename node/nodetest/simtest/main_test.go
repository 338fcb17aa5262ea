package simtest

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/signal"
	"syscall"
	"testing"
)

// TestMain is also the program of .ci/simulate, since only a test can have virtual time.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || os.Args[1] != "simulate" {
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	o, err := parseOptions(os.Args[2:], os.Stderr)
	switch {
	case errors.Is(err, flag.ErrHelp):
	case err != nil:
		os.Exit(2)
	case !(&runner{options: o, out: os.Stdout}).run(ctx):
		os.Exit(1)
	}
	os.Exit(0)
}

// TestSeed is the process of one seed.
func TestSeed(t *testing.T) {
	text, ordered := os.LookupEnv(orderVariable)
	if !ordered {
		t.Skip("only .ci/simulate runs this")
	}
	var o order
	if err := json.Unmarshal([]byte(text), &o); err != nil {
		t.Fatal(err)
	}
	if err := simulate(t, o); err != nil {
		t.Fatal(err)
	}
}
