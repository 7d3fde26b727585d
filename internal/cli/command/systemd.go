package command

import (
	"log/slog"

	"github.com/coreos/go-systemd/v22/daemon"
)

// NotifySystemd reports a state to systemd, and logs a failure. Without systemd it does nothing.
func NotifySystemd(log *slog.Logger, state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		log.Warn("cannot notify systemd of this node's state", "state", state, "err", err)
	}
}
