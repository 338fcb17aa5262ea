package shortage

import (
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"
)

// descriptorMemory is how long a lack of file descriptors is reported. It comes and goes, and nobody can connect to ask meanwhile.
const descriptorMemory = time.Minute

// Files notices that the node can't open files.
type Files struct {
	Log zerolog.Logger

	// lackedDescriptors is when a Check last got no file descriptor.
	lackedDescriptors time.Time
	problems          atomic.Value // of []string
}

// Problems returns what the last Check has found, as lines for the status. It is safe for concurrent use.
func (f *Files) Problems() []string {
	problems, _ := f.problems.Load().([]string)
	return problems
}

// Check looks for problems, and logs the new ones.
func (f *Files) Check() {
	var problems []string
	if lacksDescriptors() {
		f.lackedDescriptors = time.Now()
	}
	if time.Since(f.lackedDescriptors) < descriptorMemory {
		problems = append(problems, "the node ran out of file descriptors in the last minute: "+
			"raise its limit of open files (LimitNOFILE, ulimit -n) or that of the machine (fs.file-max)")
	}
	for _, problem := range problems {
		if !slices.Contains(f.Problems(), problem) {
			f.Log.Error().Str("error", problem).Msg("cannot open files")
		}
	}
	f.problems.Store(problems)
}

func lacksDescriptors() bool {
	file, err := os.Open(os.DevNull)
	if err == nil {
		_ = file.Close() // Nothing was written.
	}
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
