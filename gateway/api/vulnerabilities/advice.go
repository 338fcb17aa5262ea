package vulnerabilities

import (
	"cmp"
	"fmt"
	"strings"
)

// Base is the part of an image that comes from the image on which it was built. It rests on what the image says of itself.
type Base struct {
	Name    string `json:"name,omitempty" doc:"The manifest's annotation org.opencontainers.image.base.name."`
	Layers  int    `json:"layers" doc:"How many of the first layers are those of the base."`
	Assumed bool   `json:"assumed,omitempty" doc:"The history does not show where the base ends, so the first layer stands for it."`
	Counts  Counts `json:"counts" doc:"The vulnerabilities of the packages that these layers have brought."`
}

// String is like "From the base image (layers 1 to 2): 1 high (1 with a fix)".
func (b Base) String() string {
	layers := "layer 1"
	switch {
	case b.Assumed:
		layers = "taken to be layer 1"
	case b.Layers > 1:
		layers = fmt.Sprint("layers 1 to ", b.Layers)
	}
	name := strings.TrimSpace("the base image " + b.Name)
	return fmt.Sprintf("From %s (%s): %s", name, layers, cmp.Or(b.Counts.String(), "none of these findings"))
}

// Update is a newer version of a package that ends findings.
type Update struct {
	Package string `json:"package" doc:"The source package if the advisories name one, since all that is built from it is updated together."`
	Version string `json:"version" doc:"The installed one."`
	Fix     string `json:"fix" doc:"The highest of the versions that fix its findings."`
	Ends    Counts `json:"ends"`
	InBase  bool   `json:"in_base,omitempty" doc:"All these findings come from the base image."`
}

// String is like "openssl from 3.0.1 to 3.0.3 fixes 1 high, 2 low".
func (u Update) String() string {
	place := ""
	if u.InBase {
		place = " in the base image"
	}
	return fmt.Sprintf("%s from %s to %s%s fixes %s", u.Package, u.Version, u.Fix, place, strings.Join(u.Ends.phrases(), ", "))
}
