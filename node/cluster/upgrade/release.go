package upgrade

import (
	"runtime/debug"
	"sync"
)

// UnknownRelease stands for a program without build information, and for one that reports none.
const UnknownRelease = "unknown"

// given is set by the linker for 'go run ./cmd/release -version'.
var given string

// Release returns the given version, or the one that the Go tool has recorded in this program: the module's, or its commit.
// It is "(devel)" only if the Go tool was told to record nothing, as 'go run' is unless it gets -buildvcs=true.
func Release() string { return release() }

var release = sync.OnceValue(func() string {
	if given != "" {
		return given
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return UnknownRelease
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	revision := settings["vcs.revision"]
	if revision == "" {
		return "(devel)"
	}
	if settings["vcs.modified"] == "true" {
		revision += "+modified"
	}
	return revision
})
