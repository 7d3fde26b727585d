package bucketcmd

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
)

const bucketLoggingHelp = `Show or change the access log of a bucket, which has one line for each S3 request. The log is delivered
with the rights of a user, who must be allowed to list the bucket and to write to the target. The log ends
if that user or the target is removed. --user starts the log, or restarts it with its present target.

This command needs an administrator credential.

  # Log the requests to photos in the bucket logs
  foci bucket logging photos --user ann --target logs/photos/
  # Continue the log with the rights of another user
  foci bucket logging photos --user bob
  # Turn the log off
  foci bucket logging photos --off`

func bucketLogging(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "logging BUCKET", Short: "Show, start or stop a bucket's access log", Long: bucketLoggingHelp,
	}
	f := c.Flags()
	user := f.String("user", "", "start the log with the rights of this S3 user")
	target := f.String("target", "", "store the log in this `BUCKET[/PREFIX]` (default: the present target)")
	off := f.Bool("off", false, "turn the log off")
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		name, err := ParseName(args[0])
		starts := f.Changed("user") || f.Changed("target")
		switch {
		case err != nil:
			return err
		case starts && *off:
			return command.Usagef("--off cannot be combined with --user or --target")
		case starts && *user == "":
			return command.Usagef("give --user with the name of the user whose rights the log uses")
		case f.Changed("target") && *target == "":
			return command.Usagef("--target is empty: want BUCKET or BUCKET/PREFIX")
		}
		ctx := c.Context()
		return r.Session(ctx, a, func(s *client.Session) error {
			_, err := s.StatBucket(ctx, name)
			switch {
			case err != nil:
			case *off:
				err = accesslog.Remove(ctx, s, name)
			case starts:
				err = startLog(ctx, s, name, *user, *target)
			}
			if err != nil {
				return err
			}
			return showLog(ctx, a, s, name)
		})
	})
}

// startLog sets a bucket's logging. It keeps the key format, and keeps the target if target is empty.
func startLog(ctx context.Context, s *client.Session, bucket, user, target string) error {
	var setting accesslog.Setting
	switch old, err := accesslog.Get(ctx, s, bucket); {
	case old != nil:
		setting = old.Setting
	case err != nil && foci.KindOf(err) != foci.Corrupt:
		return err
	case target == "":
		return command.Usagef("bucket %s has no access log to restart: give --target", bucket)
	}
	if target != "" {
		setting.TargetBucket, setting.TargetPrefix, _ = strings.Cut(command.WithoutScheme(target), "/")
	}
	return accesslog.Restart(ctx, s, bucket, setting, user)
}

func showLog(ctx context.Context, a *command.App, s *client.Session, bucket string) error {
	status, err := accesslog.Get(ctx, s, bucket)
	if err != nil {
		return err
	}
	result := struct {
		Bucket  string            `json:"bucket"`
		Logging *accesslog.Status `json:"logging"`
	}{bucket, status}
	return a.Print(result, func() error {
		if status == nil {
			return a.Line("bucket %s: no access log", bucket)
		}
		target := command.Printable(status.TargetBucket + "/" + status.TargetPrefix)
		return a.Line("bucket %s: access log in %s, with the rights of user %s", bucket, target, command.Printable(status.Owner))
	})
}

// warnOfEndedLogs names the access logs of a removed user. An error is only printed, because the removal has succeeded.
func warnOfEndedLogs(ctx context.Context, a *command.App, s *client.Session, user string) {
	logs, err := accesslog.Find(ctx, s, func(o job.Owner) bool { return o.Name == user })
	for _, l := range logs {
		a.Message("the access log of bucket %s used this user's rights, and has ended: restart it with foci bucket logging %[1]s --user USER", l.Bucket)
	}
	if err != nil {
		a.Message("cannot check which access logs have ended with the user, so run foci doctor: %v", err)
	}
}
