package edges

import (
	"context"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// feedWatchdog tells systemd that the process runs, if it wants to know, until ctx ends. Some clients wait for a frozen edge without
// end, and go on to the cluster only when it is killed.
func feedWatchdog(ctx context.Context) {
	limit, _ := daemon.SdWatchdogEnabled(false) // 0 without a watchdog
	for limit > 0 && loop.Sleep(ctx, limit/4) == nil {
		_, _ = daemon.SdNotify(false, daemon.SdNotifyWatchdog) // systemd reports a message that it misses.
	}
}
