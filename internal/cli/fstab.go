package cli

import (
	"os"
	"os/user"
	"strings"

	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/mounting"
)

// helpers maps the names under which mount(8) and umount(8) run this program to their main functions. In /etc/fstab the
// type is foci or fuse.foci, and in the kernel's mount table it is fuse.foci. A mount process also runs this program,
// as its guard process.
var helpers = map[string]func(*command.App, []string) int{
	"mount.foci":       mountHelper,
	"mount.fuse.foci":  mountHelper,
	"umount.foci":      unmountHelper,
	"umount.fuse.foci": unmountHelper,
	mounting.GuardName: guardHelper,
}

// The exit statuses of mount(8), which passes on the status of its helper.
const (
	helperUsage  = 1
	helperFailed = 32
)

// guardHelper aborts the FUSE connection of its parent process when that process dies.
func guardHelper(*command.App, []string) int {
	if mounting.RunGuard() != nil {
		return helperFailed
	}
	return 0
}

// mountHelper runs foci mount --background for mount(8).
func mountHelper(a *command.App, args []string) int {
	r, err := mounting.ParseMountHelper(args)
	if err != nil {
		a.PrintError(err, helperUsage)
		return helperUsage
	}
	if len(r.Skipped) > 0 {
		a.Message("skipping unsupported mount options: %s", strings.Join(r.Skipped, ","))
	}
	if r.Fake {
		return command.StatusDone
	}
	// mount -a does not always recognize a mount, because it may take the name for a path.
	if mounting.IsMounted(r.Source, r.Dir) {
		a.Message("%s is already mounted at %s", r.Source, r.Dir)
		return command.StatusDone
	}
	// mount(8) removes HOME from the environment. The contexts and the log are located through it.
	if me, err := user.Current(); err == nil && os.Getenv("HOME") == "" {
		_ = os.Setenv("HOME", me.HomeDir) // The name is valid.
	}
	args = append([]string{"mount", "--background"}, r.Flags...)
	return helperStatus(start(a, append(args, "--", r.Source, r.Dir)))
}

// unmountHelper runs foci umount for umount(8), which would otherwise return before the changes are stored.
func unmountHelper(a *command.App, args []string) int {
	args, err := mounting.ParseUnmountHelper(args)
	if err != nil {
		a.PrintError(err, helperUsage)
		return helperUsage
	}
	return helperStatus(start(a, append([]string{"umount"}, args...)))
}

func helperStatus(status int) int {
	switch status {
	case command.StatusDone:
		return command.StatusDone
	case command.StatusUsage:
		return helperUsage
	}
	return helperFailed
}
