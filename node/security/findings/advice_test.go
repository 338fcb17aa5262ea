package findings

import (
	"strings"
	"testing"
)

func TestBaseLayers(t *testing.T) {
	steps := strings.NewReplacer(
		"run", `{"created_by":"RUN echo CMD x"}`,
		"cmd", `{"created_by":"CMD [sh]","empty_layer":true}`,
		"old", `{"created_by":"/bin/sh -c #(nop)  ENTRYPOINT [sh]","empty_layer":true}`,
	)
	for history, want := range map[string]int{
		"run,cmd,run,run,cmd": 1, "run,cmd,run,old,run": 2, "run,run,run,cmd": 0, "run,cmd,run": 0, "run,cmd,run,run,run": 0, "": 0, "{": 0,
	} {
		if got := baseLayers([]byte(`{"history":[`+steps.Replace(history)+`]}`), 3); got != want {
			t.Errorf("%q: the base has %d of 3 layers, want %d", history, got, want)
		}
	}
}
