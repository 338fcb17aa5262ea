package apply

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/configfile"
)

const (
	// watchInterval is how often the files are read.
	watchInterval = 2 * time.Second
	// maxRetryPause bounds the growing pause after a run that has failed.
	maxRetryPause = time.Minute
)

// follow applies the files whenever they have changed, until the command is ended. It applies only what it has read twice in a row,
// since a folder that is being written may lack a file, whose objects would be pruned.
func (o *options) follow(cmd *cobra.Command) error {
	if slices.Contains(o.paths, stdinPath) {
		return errors.New("standard input can't be watched: name a file or folder")
	}
	var seen, applied []configfile.ConfigSource
	var retryAt time.Time
	for pause, said := watchInterval, ""; ; {
		files, err := load(nil, o.paths)
		switch {
		case err != nil:
			seen = nil
		case !reflect.DeepEqual(files, seen):
			seen, retryAt, pause = files, time.Time{}, watchInterval
		case !reflect.DeepEqual(files, applied) && time.Now().After(retryAt):
			applied = nil // A run that fails may have changed something.
			if err = o.apply(cmd, files); err == nil {
				applied, said = files, ""
			}
			retryAt, pause = time.Now().Add(pause), min(2*pause, maxRetryPause)
		}
		if err != nil && err.Error() != said && cmd.Context().Err() == nil {
			said = err.Error()
			fmt.Fprintf(cmd.ErrOrStderr(), "%s\nthis is tried again until it works\n", said)
		}
		if loop.Sleep(cmd.Context(), watchInterval) != nil {
			return nil
		}
	}
}
