package cli

import (
	"context"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// reportToSystemd notifies systemd that the node is ready, and then sends watchdog keep-alives until ctx
// is done. It calls alive before each keep-alive, and alive must block if the node is stuck.
// Without systemd, no notifications are sent.
func reportToSystemd(ctx context.Context, alive func(), log *slog.Logger) {
	notifySystemd(log, daemon.SdNotifyReady)
	defer notifySystemd(log, daemon.SdNotifyStopping)
	every, err := daemon.SdWatchdogEnabled(false)
	if err != nil || every == 0 {
		<-ctx.Done()
		return
	}
	tick := time.NewTicker(every / 3)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			alive()
			notifySystemd(log, daemon.SdNotifyWatchdog)
		}
	}
}

func notifySystemd(log *slog.Logger, state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		log.Warn("cannot notify systemd of this node's state", "state", state, "err", err)
	}
}
