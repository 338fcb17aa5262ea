package floor

import (
	"os"
	"reflect"
	"testing"
)

func TestEveryPieceIsMeasured(t *testing.T) {
	folder := t.TempDir()
	pieces, err := Measure(t.Context(), folder, 4<<20)
	if err != nil {
		t.Fatal(err)
	}
	for field, value := range reflect.ValueOf(pieces).Fields() {
		// BusyWrite's CPU time is a difference, which is noise with so few bytes.
		if cost := value.Interface().(Cost); cost.CPU <= 0 && field.Name != "BusyWrite" || cost.Wall <= 0 {
			t.Errorf("%s costs %+v", field.Name, cost)
		}
	}
	if left, err := os.ReadDir(folder); len(left) > 0 || err != nil {
		t.Errorf("left %v (%v)", left, err)
	}
}
