package clustercmd

import (
	"context"
	"log/slog"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/foci-store/foci/internal/cli/command"
)

// reportToSystemd notifies systemd that the node is ready, and then sends watchdog keep-alives until ctx is done. It
// calls the alive function before each keep-alive, and that function must block if the node is stuck. Without systemd,
// no notifications are sent.
func reportToSystemd(ctx context.Context, alive func(), log *slog.Logger) {
	command.NotifySystemd(log, daemon.SdNotifyReady)
	defer command.NotifySystemd(log, daemon.SdNotifyStopping)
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
			command.NotifySystemd(log, daemon.SdNotifyWatchdog)
		}
	}
}
