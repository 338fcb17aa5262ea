package main

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

var scaleProgram = flag.String("scale-program", "", "the atoll that TestScale measures (default: a build of this tree)")

// All steps work, and a second run goes on in the folder of the first. At this size the ratios mean nothing.
func TestScale(t *testing.T) {
	needtest.Slow(t, "it fills three nodes, and restarts them several times")
	if err := checkDisk(defaultFolder); err != nil {
		needtest.Missing(t, err.Error())
	}
	folder, err := os.MkdirTemp(defaultFolder, "atoll-scale-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	program := *scaleProgram
	if program == "" {
		program = filepath.Join(folder, "atoll")
		if err := runGo(t.Context(), "../atoll", "build", "-o", program); err != nil {
			t.Fatal(err)
		}
	}
	runtime.LockOSThread() // See startProcess.
	defer runtime.UnlockOSThread()
	var out strings.Builder
	for _, flags := range []string{"--images=20,200 --steps=fill,bytes,start", "--images=20,200"} {
		args := strings.Fields(flags + " --turns=1 --duration=500ms --timeout=3m --fill-timeout=3m --buckets --first-port=23000")
		args = append(args, "--program="+program, "--keep="+folder)
		if err := runScale(t.Context(), args, io.MultiWriter(&out, t.Output())); err != nil {
			t.Fatal(err)
		}
	}
	for _, figure := range []string{"cold start until ready", "p99 of pulls as usual", fileBeforeDeletion} {
		if !strings.Contains(out.String(), `times "`+figure) {
			t.Errorf("nothing was compared with %q", figure)
		}
	}
}

func TestScaleOptionsAreChecked(t *testing.T) {
	for _, wrong := range []string{"--program=", "--rate=0", "more"} {
		if _, err := parseScaleOptions([]string{"--program=atoll", wrong}); err == nil {
			t.Errorf("%s was accepted", wrong)
		}
	}
	if new(scaleOptions).setSizes("200,20") == nil || stepList(new([]string))("fill,nap") == nil {
		t.Error("sizes that descend, or an unknown step, were accepted")
	}
}

func TestPercentile(t *testing.T) {
	var times []time.Duration
	for i := range 200 {
		times = append(times, time.Duration(200-i))
	}
	for percent, want := range map[int]time.Duration{50: 100, 99: 198, 100: 200} {
		if got := percentile(times, percent); got != want {
			t.Errorf("percentile %d is %d, want %d", percent, got, want)
		}
	}
}
